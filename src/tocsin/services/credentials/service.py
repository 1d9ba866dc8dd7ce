"""Operations on credentials."""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from typing import Any, override

from tocsin.domain.access.permissions import Action
from tocsin.domain.calls.placeholders import SECRET
from tocsin.domain.credentials.model import Credential, CredentialUse
from tocsin.domain.errors import Conflict, Forbidden, InvalidInput
from tocsin.domain.extras import MissingExtra
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.domain.resources import kinds
from tocsin.domain.resources.references import Reference
from tocsin.domain.secrets.redaction import MASK, masked_url
from tocsin.services.common.documents import ConfigurationStore, DocumentContent, DocumentService
from tocsin.services.credentials.cache import CredentialCatalog
from tocsin.services.credentials.validation import READ_ONLY, read_credential
from tocsin.services.jobs.targets.base import HostCheck
from tocsin.services.secrets.cache import Vault
from tocsin.store.port.documents import Document, DocumentKind


class CredentialService(DocumentService[ConfigurationStore]):
    """Stores credentials. They refer to secrets, and so contain nothing confidential."""

    kind = DocumentKind.CREDENTIAL
    response_fields = READ_ONLY

    def __init__(
        self,
        *,
        store: ConfigurationStore,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        vault: Vault,
        catalog: CredentialCatalog,
        check_host: HostCheck | None,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._vault = vault
        self._catalog = catalog
        self._check_host = check_host

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        fields = read_credential(data, self._check_host)
        credential = Credential.from_json(fields)
        if before is None or before.data != fields:
            self._require_admin_for_node_identity(fields, {} if before is None else before.data)
        if before is not None and (queue := self._catalog.inputs.get((before.namespace, name))):
            use = CredentialUse(name=name, url=queue, type="aws")
            if use.find_problem(credential) and not use.find_problem(
                Credential.from_json(before.data)
            ):
                raise Conflict(
                    f"an SQS input needs the credential {name} with its type, origin and region; "
                    "first remove it from TOCSIN_SQS_INPUTS",
                    code="credential_in_use",
                )
        await self._vault.refresh()
        await self.check_usable(self._scope.namespace, credential)
        return DocumentContent(data=fields)

    def _require_admin_for_node_identity(self, *versions: Mapping[str, Json]) -> None:
        # Whoever chooses the origins can collect the node's tokens.
        uses_identity = any(version.get("node_identity") for version in versions)
        if uses_identity and not self._scope.grant.allows(Action.ADMIN):
            raise Forbidden(
                "only an admin may create, change or delete a credential with node_identity"
            )

    async def check_usable(self, namespace: str, credential: Credential) -> Millis | None:
        """Raise ``InvalidInput`` if a credential is unusable; return its certificate's expiry."""
        from tocsin.services.credentials.certificates import check_keys

        try:
            credential.require_library()
        except MissingExtra as error:
            raise InvalidInput.of("type", str(error), error.code) from None
        if problem := self._catalog.grants.find_problem(namespace, credential):
            raise InvalidInput.of("node_identity", problem, "not_granted")
        await self._vault.require_secrets(namespace, credential)
        values = {}
        for _, name in credential.secret_refs():
            if (secret := self._vault.get(namespace, name)) is None:
                return None  # Not readable now; each call checks the keys again.
            values[SECRET + name] = secret.value
        return await asyncio.to_thread(check_keys, credential.with_secrets(values))

    @override
    def definition(self, document: Document) -> dict[str, Any]:
        fields = dict(document.data)
        return fields if self._scope.grant.allows(Action.DEFINE) else redact_credential(fields)

    @override
    def audit_fields(self, document: Document) -> dict[str, Any]:
        return redact_credential(dict(document.data))

    @override
    def references(self, document: Document) -> Iterable[Reference]:
        refs = Credential.from_json(document.data).secret_refs()
        return [Reference(field, kinds.SECRET, name) for field, name in refs]

    @override
    def may_break_users(self, before: Document, after: Document) -> bool:
        return True

    @override
    async def _after_save(self) -> None:
        await self._catalog.refresh()

    @override
    async def delete(self, name: str) -> None:
        """Delete a credential; raises ``Conflict`` while an SQS input or a live job uses it."""
        self._require_admin_for_node_identity((await self.get(name)).data)
        if (self._scope.namespace, name) in self._catalog.inputs:
            raise Conflict(
                f"an SQS input uses the credential {name}; first remove it from TOCSIN_SQS_INPUTS",
                code="credential_in_use",
            )
        if users := await self._list_some_users(name):
            raise Conflict(
                f"jobs use the credential {name}, such as {users}; change them first",
                code="credential_in_use",
            )
        await super().delete(name)
        await self._catalog.refresh()


def redact_credential(item: dict[str, Any]) -> dict[str, Any]:
    """Mask the fields of a credential that can hold a secret in plain text."""
    redacted = item | {
        key: masked_url(item[key]) for key in ("token_url", "sts_url") if item.get(key)
    }
    if item.get("parameters"):
        redacted["parameters"] = dict.fromkeys(item["parameters"], MASK)
    return redacted
