"""Revoking the credentials that somebody holds beyond their remaining roles."""

from collections.abc import Callable
from contextlib import suppress
from typing import assert_never

import msgspec

from tocsin.domain.access.credentials import Credential, CredentialKind
from tocsin.domain.access.holders import Departure
from tocsin.domain.errors import Conflict, Forbidden, NotFound
from tocsin.domain.instant import Millis
from tocsin.services.access.credential_review import CredentialReviewService, Holding, Review
from tocsin.services.access.directory import Directory
from tocsin.services.access.keys import KeyService
from tocsin.services.hooks.service import HookService
from tocsin.services.runners.enrolment import EnrolmentService
from tocsin.services.runners.registry import RunnerService


class KnownCredentialService(CredentialReviewService):
    """Also revokes what a review finds."""

    def __init__(
        self,
        *,
        directory: Directory,
        keys: KeyService,
        runners: RunnerService,
        enrolment: EnrolmentService,
        hooks: HookService,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        super().__init__(directory=directory, now=now, new_id=new_id)
        self._keys, self._runners, self._enrolment, self._hooks = keys, runners, enrolment, hooks

    async def settle(self, departure: Departure, before: Review, *, revoke: bool) -> Review:
        """After a departure, notify the other admins, and revoke what the caller may if asked.

        ``before`` is its preview, which has the links that the departure itself has ended.
        """
        review = after = await self.warn(departure)
        if revoke:
            for credential, _ in review.known:
                with suppress(Forbidden, Conflict, NotFound):
                    await self._revoke(credential)
            # Whatever could not be revoked, or was made in the meantime, is still listed as known.
            after = await self.review(departure)
        valid = dict(after.known)
        earlier = map(Holding._make, dict(before.known + review.known).items())
        after.revoked = [holding for holding in earlier if holding.credential not in valid]
        return after

    async def _revoke(self, credential: Credential) -> None:
        kind, namespace, _, ref, hashes = credential
        scope = msgspec.structs.replace(self._scope_in(namespace), namespace=namespace)
        match kind:
            case CredentialKind.KEY:
                await self._keys.with_scope(scope).end_secrets(ref, hashes)
            case CredentialKind.RUNNER:
                await self._runners.with_scope(scope).rotate(ref, is_shown=False)
            case CredentialKind.ENROLMENT_TOKEN:
                await self._enrolment.with_scope(scope).revoke(ref)
            case CredentialKind.TRIGGER_URL:
                await self._hooks.with_scope(scope).delete(ref)
            case CredentialKind.LINK | CredentialKind.PERSON | CredentialKind.SESSION:
                pass  # These end with the role or key on which they rest.
            case _:
                assert_never(kind)
