"""Request schemas for people and passwords."""

from typing import Annotated, Final, NotRequired, TypeAlias

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.services.access.key_schemas import MAX_SECRET, NAMESPACE_PATTERN, RoleName
from tocsin.services.common.validation import STRICT

MIN_PASSWORD: Final = 12
MAX_PASSWORD: Final = 256

_Email: TypeAlias = Annotated[str, Field(min_length=1, max_length=254)]
_Password: TypeAlias = Annotated[str, Field(min_length=1, max_length=MAX_PASSWORD)]
_NewPassword: TypeAlias = Annotated[str, Field(min_length=MIN_PASSWORD, max_length=MAX_PASSWORD)]


@with_config(STRICT)
class RoleIn(TypedDict):
    """An account's role, and where it applies."""

    role: RoleName
    namespaces: NotRequired[
        Annotated[
            list[Annotated[str, Field(pattern=NAMESPACE_PATTERN)]],
            Field(
                min_length=1,
                max_length=50,
                description="`*`: all. By default, an account keeps its namespaces, and a new one "
                "gets that of the request.",
            ),
        ]
    ]


@with_config(STRICT)
class InvitationIn(RoleIn):
    """Somebody to invite."""

    email: _Email


@with_config(STRICT)
class PasswordSignInIn(TypedDict):
    """The credentials of an account."""

    email: _Email
    password: _Password


@with_config(STRICT)
class PasswordLinkIn(TypedDict):
    """An invitation or a reset."""

    token: Annotated[
        str, Field(min_length=1, max_length=MAX_SECRET, description="What follows `#link=`.")
    ]


@with_config(STRICT)
class SetPasswordIn(PasswordLinkIn):
    """An invitation or a reset, and the password to set."""

    password: _NewPassword


@with_config(STRICT)
class ChangePasswordIn(TypedDict):
    """The caller's password, and its replacement."""

    current_password: _Password
    password: _NewPassword
