"""Opening a PAM session, from which a command gets the limits, umask and variables of its user."""

from __future__ import annotations

import ctypes
import os
from itertools import count, takewhile

_SILENT = 0x8000
_ESTABLISH_CREDENTIALS = 0x2
_TTY = 3
_CONVERSATION_ERROR = 19

_refuse_questions = ctypes.CFUNCTYPE(ctypes.c_int)(lambda: _CONVERSATION_ERROR)
_CONVERSATION = (ctypes.c_void_p * 2)(ctypes.cast(_refuse_questions, ctypes.c_void_p), None)


def open_session(service: str, user: str) -> dict[bytes, bytes]:
    """Take the steps that cron takes, in this process; return the session's variables.

    Raises ``OSError`` if PAM refuses, as for an expired account.
    """
    pam, handle = ctypes.CDLL("libpam.so.0"), ctypes.c_void_p()
    pam.pam_strerror.restype = ctypes.c_char_p
    pam.pam_getenvlist.restype = ctypes.POINTER(ctypes.c_char_p)
    status = (
        pam.pam_start(service.encode(), user.encode(), _CONVERSATION, ctypes.byref(handle))
        or pam.pam_set_item(handle, _TTY, b"cron")
        or pam.pam_acct_mgmt(handle, _SILENT)
        or pam.pam_setcred(handle, _ESTABLISH_CREDENTIALS | _SILENT)
        or pam.pam_open_session(handle, _SILENT)
    )
    if status:
        raise OSError(0, os.fsdecode(pam.pam_strerror(handle, status)))
    variables = pam.pam_getenvlist(handle)
    return dict(text.split(b"=", 1) for text in takewhile(bool, (variables[at] for at in count())))
