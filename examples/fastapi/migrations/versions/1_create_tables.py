"""Create the accounts and transfers."""

import sqlalchemy as sa
from alembic import op

revision = "1"
down_revision = None


def upgrade() -> None:
    op.create_table(
        "account",
        sa.Column("name", sa.String, primary_key=True),
        sa.Column("balance", sa.Integer, nullable=False),
        sa.CheckConstraint("balance >= 0", name="no_overdraft"),
    )
    op.create_table(
        "transfer",
        sa.Column("id", sa.String, primary_key=True),
        sa.Column("source", sa.String, sa.ForeignKey("account.name"), nullable=False),
        sa.Column("target", sa.String, sa.ForeignKey("account.name"), nullable=False),
        sa.Column("amount", sa.Integer, nullable=False),
    )


def downgrade() -> None:
    op.drop_table("transfer")
    op.drop_table("account")
