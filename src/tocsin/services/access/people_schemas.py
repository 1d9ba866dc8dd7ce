"""Request schemas for people and passwords."""

from typing import Annotated, Final, NotRequired, TypeAlias

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.services.access.key_schemas import MAX_SECRET, NAMESPACE_PATTERN, ActionName, RoleName
from tocsin.services.common.schemas import Tag
from tocsin.services.common.validation import STRICT

MIN_PASSWORD: Final = 12
MAX_PASSWORD: Final = 256

_Email: TypeAlias = Annotated[str, Field(min_length=1, max_length=254)]
_Password: TypeAlias = Annotated[str, Field(min_length=1, max_length=MAX_PASSWORD)]
_NewPassword: TypeAlias = Annotated[str, Field(min_length=MIN_PASSWORD, max_length=MAX_PASSWORD)]
_Code: TypeAlias = Annotated[
    str,
    Field(
        min_length=1,
        max_length=64,
        description="Required with a second factor: the app's code or a recovery code.",
    ),
]
_Namespace: TypeAlias = Annotated[str, Field(pattern=NAMESPACE_PATTERN)]
_Namespaces: TypeAlias = Annotated[list[_Namespace], Field(min_length=1, max_length=50)]


@with_config(STRICT)
class LimitsIn(TypedDict, total=False):
    """The limits of a viewer or operator. One that is left out stays, and null lifts it."""

    tags: Annotated[
        list[Tag] | None,
        Field(min_length=1, max_length=20, description="Only jobs and monitors with one of these."),
    ]
    actions: Annotated[
        list[ActionName] | None,
        Field(min_length=1, max_length=11, description="Only these actions, and always `read`."),
    ]
    read_all: Annotated[
        bool,
        Field(
            description="Whether an operator with `tags` is a viewer of everything else. By "
            "default, if they are such a viewer now."
        ),
    ]


class RoleIn(LimitsIn, total=False):
    """A change of memberships: `role` or `roles`, or only limits. Those of other teams stay."""

    role: RoleName
    namespaces: Annotated[
        _Namespaces,
        Field(
            description="Where `role` applies from now on; `*`: all. By default, the account's "
            "namespaces in which the caller is an admin."
        ),
    ]
    roles: Annotated[
        dict[_Namespace, RoleName | None],
        Field(
            min_length=1,
            max_length=50,
            description="Changes only these namespaces. Null ends a membership.",
        ),
    ]
    limits: Annotated[
        dict[_Namespace, LimitsIn],
        Field(max_length=50, description="For namespaces whose limits differ from the others'."),
    ]


class MembershipIn(LimitsIn):
    """A role, and where it applies."""

    role: RoleName
    namespaces: NotRequired[
        Annotated[_Namespaces, Field(description="`*`: all. By default, that of the request.")]
    ]


@with_config(STRICT)
class MembershipLinkIn(TypedDict):
    """A link that starts a membership."""

    token: Annotated[
        str, Field(min_length=1, max_length=MAX_SECRET, description="What follows `#join=`.")
    ]


@with_config(STRICT)
class InvitationIn(MembershipIn):
    """Somebody to invite."""

    email: _Email


@with_config(STRICT)
class PasswordSignInIn(TypedDict):
    """The credentials of an account."""

    email: _Email
    password: _Password
    code: NotRequired[_Code]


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
    code: NotRequired[_Code]


@with_config(STRICT)
class ChangePasswordIn(TypedDict):
    """The caller's password, and its replacement."""

    current_password: _Password
    password: _NewPassword


@with_config(STRICT)
class ReauthenticationIn(TypedDict):
    """Proof that the caller owns the account of their session."""

    current_password: _Password
    code: NotRequired[_Code]


@with_config(STRICT)
class ConfirmAppIn(TypedDict):
    """The token of a new authenticator app, and the code that the app shows."""

    token: Annotated[str, Field(min_length=1, max_length=256)]
    code: Annotated[str, Field(min_length=1, max_length=64)]
