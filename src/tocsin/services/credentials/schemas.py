"""The request schema of a credential."""

from typing import Annotated, Literal, Required

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.credentials.model import CredentialType
from tocsin.services.common.validation import STRICT

_Line = Annotated[str, Field(min_length=1, max_length=2_048, pattern=r"^[^\x00-\x1f\x7f]*$")]
_Pem = Annotated[str, Field(min_length=1, max_length=65_536, pattern=r"^[^\x00]*$")]
_AwsName = Annotated[str, Field(pattern="^[a-z0-9-]{1,63}$")]
_Secret = Annotated[_Pem | None, Field(description="A reference: `{{ secret.NAME }}`.")]


class CredentialFields(TypedDict, total=False):
    """The fields that requests and responses share."""

    type: Required[CredentialType]
    origins: Required[
        Annotated[
            list[_Line],
            Field(min_length=1, max_length=100, description="The only origins it is sent to."),
        ]
    ]
    token_url: Annotated[_Line | None, Field(description="The OAuth2 token endpoint.")]
    client_id: Annotated[_Line | None, Field(description="The OAuth2 client.")]
    client_secret: _Secret
    client_auth: Annotated[
        Literal["basic", "post"] | None,
        Field(description="Send the client secret in a header (the default) or in the form."),
    ]
    parameters: Annotated[
        dict[_Line, _Line] | None,
        Field(max_length=20, description="Additional form fields of the token request."),
    ]
    scopes: Annotated[
        list[_Line] | None, Field(max_length=50, description="The scopes to request.")
    ]
    audience: Annotated[
        _Line | None,
        Field(description="For a Google ID token, by default the job's URL without its query."),
    ]
    service_account_key: _Secret
    node_identity: Annotated[
        bool | None, Field(description="Use the node's own cloud identity instead of a key.")
    ]
    access_key_id: Annotated[_Line | None, Field(description="The AWS access key.")]
    secret_access_key: _Secret
    session_token: _Secret
    region: Annotated[_AwsName | None, Field(description="For hosts that name no AWS region.")]
    service: Annotated[_AwsName | None, Field(description="By default taken from the host.")]
    role_arn: Annotated[_Line | None, Field(description="An IAM role to assume.")]
    external_id: Annotated[_Line | None, Field(description="Sent when the role is assumed.")]
    sts_url: Annotated[_Line | None, Field(description="By default the regional STS endpoint.")]
    client_certificate: Annotated[_Pem | None, Field(description="PEM, with any intermediates.")]
    client_key: _Secret
    ca_certificate: Annotated[
        _Pem | None, Field(description="PEM; trusted instead of the system's authorities.")
    ]


@with_config(STRICT)
class CredentialIn(CredentialFields, total=False):
    """How to authenticate to a set of origins."""

    name: str | None
