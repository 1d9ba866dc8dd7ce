"""Finding the person whom an admin names by id, address or name."""

from collections.abc import Sequence

from tocsin.domain.access.people import normalize_email
from tocsin.domain.errors import Conflict, NotFound
from tocsin.services.access.directory import DirectoryEntry


def find_entries(entries: Sequence[DirectoryEntry], ref: str) -> list[DirectoryEntry]:
    """Return everybody who is known by a text, an account first; raises ``NotFound``."""
    # The id comes first, because people choose their names.
    found = [entry for entry in entries if entry.person.id == ref] or [
        entry for entry in entries if entry.is_known_as(ref)
    ]
    if not found:
        raise NotFound(f"there is no person {ref!r}")
    return sorted(found, key=lambda entry: not entry.person.is_account)


def find_person(entries: Sequence[DirectoryEntry], ref: str) -> list[DirectoryEntry]:
    """Return one person's entry, or both if the address has an account and single sign-on.

    Raises ``NotFound``, or ``Conflict`` if the text may name several people.
    """
    first, *others = found = find_entries(entries, ref)
    is_address = first.person.trusted_email == normalize_email(ref)
    if others and not (is_address and others == find_other_sign_in(found, first)):
        choices = ", ".join(
            f"{person.id} ({'account' if person.is_account else person.name})"
            for person in (entry.person for entry in found)
        )
        raise Conflict(
            f"several people are known as {ref!r}; name one by id, or each in turn if they are "
            f"the same person: {choices}",
            code="ambiguous",
        )
    return found


def find_other_sign_in(
    entries: Sequence[DirectoryEntry], own: DirectoryEntry
) -> list[DirectoryEntry]:
    """Return a list with the same person's account or single sign-on, if they have that too."""
    email = own.person.trusted_email
    same = [entry for entry in entries if email and entry.person.trusted_email == email]
    # Two users of single sign-on are two people, because a provider can reassign an address.
    if sorted(entry.person.is_account for entry in same) != [False, True]:
        return []
    return [entry for entry in same if entry is not own]
