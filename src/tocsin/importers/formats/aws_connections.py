"""Convert EventBridge connections, which hold the authentication of API destinations.

Secret values are never copied.
"""

from collections.abc import Mapping
from typing import Any
from urllib.parse import urlencode

from tocsin.importers.credentials import RequiredCredential
from tocsin.importers.errors import Untranslatable
from tocsin.importers.fields import (
    get_boolean,
    get_mapping,
    get_mappings,
    get_text,
    get_text_with_placeholders,
)
from tocsin.importers.names import SecretNameAllocator
from tocsin.importers.references import make_placeholder


class Connection:
    """The headers, parameters and credentials that an EventBridge connection adds to requests."""

    def __init__(self, description: Mapping[str, Any], secrets: SecretNameAllocator) -> None:
        self._name = get_text(description, "Name")
        self._arn = get_text_with_placeholders(description, "ConnectionArn")
        self._secrets = secrets
        auth = get_mapping(description, "AuthParameters")
        extra = get_mapping(auth, "InvocationHttpParameters")
        self.headers = self._read_parameters(extra, "HeaderParameters")
        self.query = self._read_parameters(extra, "QueryStringParameters")
        self.body = self._read_parameters(extra, "BodyParameters")
        self.login = ""
        if key := get_mapping(auth, "ApiKeyAuthParameters"):
            self.headers[get_text(key, "ApiKeyName")] = self._secret_placeholder("API key")
        if basic := get_mapping(auth, "BasicAuthParameters"):
            user = get_text_with_placeholders(basic, "Username")
            self.login = f"{user}:{self._secret_placeholder('password')}"
        oauth = get_mapping(auth, "OAuthParameters")
        self.credential = self._convert_oauth(oauth) if oauth else None

    def _secret_placeholder(self, label: str, section: str = "") -> str:
        name = self._secrets.allocate(f"{self._name}-{label}", (self._arn, section, label))
        return make_placeholder(f"the {label} of the connection {self._name}", name)

    def _read_parameters(self, parent: Mapping[str, Any], section: str) -> dict[str, str]:
        found = {}
        for parameter in get_mappings(parent, section):
            name, secret = get_text(parameter, "Key"), get_boolean(parameter, "IsValueSecret")
            found[name] = (
                self._secret_placeholder(name, section)
                if secret
                else get_text_with_placeholders(parameter, "Value")
            )
        return found

    def _convert_oauth(self, oauth: Mapping[str, Any]) -> RequiredCredential:
        extra = get_mapping(oauth, "OAuthHttpParameters")
        form, query = (
            _read_token_parameters(extra, section) for section in ("Body", "QueryString")
        )
        headers = {name.lower() for name in self._read_parameters(extra, "HeaderParameters")}
        if (
            get_text(oauth, "HttpMethod", "POST") != "POST"
            or form.pop("grant_type", "client_credentials") != "client_credentials"
            or headers - {"accept", "content-type"}
        ):
            raise Untranslatable(
                f"the connection {self._name} requests its token with a custom method, grant or "
                "header; remove it from the file to import the job without authentication"
            )
        url = get_text(oauth, "AuthorizationEndpoint")
        if query:
            url += ("&" if "?" in url else "?") + urlencode(query)
        in_form = "client_secret" in self._read_parameters(extra, "BodyParameters")
        fields = {
            "type": "oauth2",
            "token_url": url,
            "client_id": get_text(get_mapping(oauth, "ClientParameters"), "ClientID"),
            "client_auth": "post" if in_form else None,
            "scopes": form.pop("scope", "").split(),
            "audience": form.pop("audience", ""),
            "parameters": form,
        }
        return RequiredCredential(
            name_hint=self._name,
            account=f"the connection {self._arn}",
            fields=fields,
            secret_fields=("client_secret",),
        )


def _read_token_parameters(parent: Mapping[str, Any], section: str) -> dict[str, str]:
    found = {}
    for parameter in get_mappings(parent, f"{section}Parameters"):
        name = get_text(parameter, "Key")
        if name not in {"client_id", "client_secret"}:
            if get_boolean(parameter, "IsValueSecret"):
                raise Untranslatable(f"its token request has a secret parameter, {name}")
            found[name] = get_text(parameter, "Value")
    return found
