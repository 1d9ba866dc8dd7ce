"""Add people, their attempts to sign in, and the id of a key's creator."""

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0036"
down_revision = "0035"
branch_labels = None
depends_on = None

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")
_Name = sa.Text().with_variant(sa.Text(collation="C"), "postgresql")


def upgrade() -> None:
    op.create_table(
        "access_people",
        sa.Column("id", _Id, primary_key=True),
        sa.Column("identity", sa.Text, nullable=False),
        sa.Column("account_email", _Name),
        sa.Column("role", sa.Text),
        sa.Column("namespaces", sa.Text, nullable=False),
        sa.Column("password_hash", sa.Text),
        sa.Column("link_hash", _Name),
        sa.Column("link_expires_at", sa.BigInteger),
        sa.Column("link_issuer_id", sa.Text),
        sa.Column("invited_by", sa.Text),
        sa.Column("created_at", sa.BigInteger, nullable=False),
        sa.Column("signed_in_at", sa.BigInteger),
        sa.Column("version", sa.BigInteger, nullable=False),
        sqlite_with_rowid=False,
    )
    op.create_index("access_people_email", "access_people", ["account_email"], unique=True)
    op.create_index("access_people_link", "access_people", ["link_hash"])
    op.create_table(
        "sign_in_attempts",
        sa.Column("counter", _Name, primary_key=True),
        sa.Column("attempts", sa.BigInteger, nullable=False),
        sa.Column("expires_at", sa.BigInteger, nullable=False),
        sqlite_with_rowid=False,
    )
    op.create_index("sign_in_attempts_expires", "sign_in_attempts", ["expires_at"])
    op.add_column("api_keys", sa.Column("creator_id", sa.Text))
