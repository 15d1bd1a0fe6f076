# SPDX-License-Identifier: Apache-2.0
"""A shop that writes through SQLAlchemy's ORM.

Each line of stdin has the number of a step and the URL of a database. The step is one transaction,
which is the same in every database. The response is a line with "ok" or the database's error, after
which the step can be repeated. The program fails if an acknowledged step is missing.
"""

import functools
import random
import sys
from decimal import Decimal

import sqlalchemy as sa
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

# These match the rows that the test loads.
ORDERS, ACCOUNTS, PRODUCTS, SHOPS = 2000, 100, 200, 8


class Base(DeclarativeBase):
    id: Mapped[int] = mapped_column(primary_key=True, autoincrement=False)


class Progress(Base):
    __tablename__ = "progress"
    step: Mapped[int]


class Account(Base):
    __tablename__ = "accounts"
    cents: Mapped[int]


class Order(Base):
    __tablename__ = "orders"
    account: Mapped[int]
    product: Mapped[int]
    shop: Mapped[int]
    amount: Mapped[Decimal] = mapped_column(sa.Numeric(12, 2))
    status: Mapped[str]


@functools.cache
def engine_of(url: str) -> sa.Engine:
    return sa.create_engine(sa.make_url(url).set(drivername="postgresql+psycopg"), isolation_level="REPEATABLE READ")


def run_step(session: Session, step: int) -> None:
    """Replaces the oldest order, updates another, and moves money between two accounts."""
    progress = session.get_one(Progress, 0)
    if progress.step == step:  # an earlier attempt has committed
        return
    if progress.step != step - 1:
        sys.exit(f"step {step - 1} was acknowledged, but the database is at step {progress.step}")
    progress.step = step

    draw = random.Random(step)
    buyer, seller = draw.sample(range(ACCOUNTS), 2)
    cents = draw.randrange(1, 10000)
    session.get_one(Account, buyer).cents -= cents
    session.get_one(Account, seller).cents += cents
    session.delete(session.get_one(Order, step))
    session.get_one(Order, step + draw.randrange(1, ORDERS)).status = draw.choice(["paid", "sent", "returned"])
    product, shop, amount = draw.randrange(PRODUCTS), draw.randrange(SHOPS), Decimal(cents) / 100
    session.add(Order(id=step + ORDERS, account=buyer, product=product, shop=shop, amount=amount, status="new"))


def main() -> None:
    for line in sys.stdin:
        step, url = line.split()
        try:
            with Session(engine_of(url)) as session, session.begin():
                run_step(session, int(step))
            print("ok", flush=True)
        except sa.exc.DBAPIError as error:
            print(repr(error.orig), flush=True)


if __name__ == "__main__":
    main()
