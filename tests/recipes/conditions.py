"""The awkward conditions that every recipe faces. Each starts with account 42, whose balance is `BALANCE`."""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import closing
from functools import partial

from loopback import TIMEOUT, proxy
from recipe_client import TOKENS, Grant, Id, Job, NotApplicable, Outcome, Store, expect

BALANCE = 1000
# A double cannot tell this number from its neighbours.
LONG = 1234567890123456789
DONE = (Outcome.APPLIED, Outcome.ALREADY_APPLIED)
# How long a client gets to reach a lock that it must wait for, in seconds. Too little can only hide a defect.
HEAD_START = 0.2
POOL = ThreadPoolExecutor()
# The start of a request that can change data, in HTTP or in the protocol of Redis.
WRITE = re.compile(rb"POST |PUT |\*\d+\r\n\$4\r\nEVAL")
# The ways in which a caller can test the value `applied`.
FLAG_TESTS: dict[str, Callable[[object], bool]] = {
    "true in Python": bool,
    "true in Ruby": lambda value: value is not None and value is not False,
    "equal to 1": lambda value: value == 1,
}


def restore(store: Store) -> None:
    store.reset(int)
    store.put(42, BALANCE)


def assert_distinct(store: Store, debits: list[Id]) -> None:
    for outcome in DONE:
        for debit in debits:
            actual = store.apply(Job(debit))
            assert actual == outcome, f"debit {debit!r}: got {actual}, expected {outcome}"
        expect(store.balance(42), BALANCE - len(debits))


def numeric_ids(store: Store) -> None:
    assert_distinct(store, ["1042-refund", "001042", "1042.0", 1042, "abc", 0, *range(LONG, LONG + 10), 10**40 + 1])


def text_ids(store: Store) -> None:
    accents = ["\u00e9", "e\u0301", "e", "\U0001f600", "\U0001f601"]
    assert_distinct(store, ["inv-a", "INV-A", "inv-a ", " inv-a", *accents, "o'x\"\\", "%s :debit", "a/b", "a//b"])


def one_id_as_number_and_text(store: Store) -> None:
    pairs: list[tuple[Id, Id]] = [(7, "7"), (str(LONG), LONG)]
    for first, second in pairs:
        expect(store.apply(Job(first)), Outcome.APPLIED)
        expect(store.apply(Job(second)), Outcome.ALREADY_APPLIED)
    expect(store.balance(42), BALANCE - 2)


def over_long_ids(store: Store) -> None:
    """An ID may be refused, but never cut short."""
    applied = 0
    for length in [254, 255, 256, 3000]:
        prefix = "".join(str(number**7) for number in range(length, 2 * length))[:length]
        for debit in [prefix + "a", prefix + "b", prefix + " "]:
            outcome = store.apply(Job(debit))
            expect(outcome, Outcome.APPLIED, *([] if len(debit) <= 255 else [Outcome.ERROR]))
            expect(store.apply(Job(debit)), Outcome.ALREADY_APPLIED if outcome == Outcome.APPLIED else outcome)
            applied += outcome == Outcome.APPLIED
    expect(store.balance(42), BALANCE - applied)


def account_ids(store: Store) -> None:
    """An ID of the wrong type may be refused, but never reach another account."""
    for stored, bound in itertools.product([int, str], repeat=2):
        store.reset(stored)
        accounts = [stored(LONG + offset) for offset in range(3)]
        for account in accounts:
            store.put(account, BALANCE)
        outcome = store.apply(Job("a", account=bound(LONG + 1)))
        expect(outcome, Outcome.APPLIED, *([] if stored is bound else [Outcome.ERROR, Outcome.NO_ACCOUNT]))
        expect(list(map(store.balance, accounts)), [BALANCE, BALANCE - (outcome == Outcome.APPLIED), BALANCE])
    store.put("acct-a", BALANCE)
    expect(store.apply(Job("b", account="acct-a")), Outcome.APPLIED)
    expect(store.balance("acct-a"), BALANCE - 1)


def extreme_amounts(store: Store) -> None:
    store.put(43, LONG)
    for job in [Job("nothing", 0, 43), Job("one", 1, 43)]:
        for outcome in DONE:
            expect(store.apply(job), outcome)
    expect(store.balance(43), LONG - 1)


def long_tokens(store: Store) -> None:
    if store.recipe != "token":
        raise NotApplicable("it has no token")
    accepted = [Grant(9, 9), Grant(9, 10), Grant(10, 1), Grant(LONG, 5), Grant(LONG + 1, 1)]
    for debit, grant in enumerate(accepted):
        expect(store.try_once(Job(debit), grant), Outcome.APPLIED)
    for grant in [*accepted, Grant(LONG, 6)]:
        expect(store.try_once(Job("stale"), grant), Outcome.REJECTED)
    expect(store.balance(42), BALANCE - len(accepted))


def text_tokens(store: Store) -> None:
    """The lock's driver may return the token as text, in which 10 comes before 9."""
    if store.recipe != "token":
        raise NotApplicable("it has no token")
    for token in [9, 10, LONG, LONG + 1]:
        expect(store.try_once(Job(token), Grant(str(token), 1)), Outcome.APPLIED)
    for token in [9, LONG]:
        expect(store.try_once(Job("stale"), Grant(str(token), 2)), Outcome.REJECTED)
    with closing(store.another()) as other:
        newer = partial(other.try_once, Job("newer"), Grant(str(LONG + 3), 1))
        expect(store.try_once(Job("stale"), Grant(str(LONG + 2), 1), newer), Outcome.REJECTED)
    expect(store.balance(42), BALANCE - 5)


def text_results(store: Store) -> None:
    """A driver may return false as the text `f` or `0`, and true as `t` or `1`."""
    for driver in store.text_drivers():
        for name, store.is_applied in FLAG_TESTS.items():
            restore(store)
            results = (store.apply(Job("a")), store.apply(Job("a")), store.balance(42))
            # No SQL value equals 1 once it is text, so the write has to refuse the ID.
            is_missed = name == "equal to 1" and store.recipe != "key" and not store.keeps_integers
            expected = (Outcome.APPLIED, Outcome.REJECTED if is_missed else Outcome.ALREADY_APPLIED, BALANCE - 1)
            assert results == expected, f"{driver}, {name}: got {results}, expected {expected}"


def repeated_write(store: Store) -> None:
    """A caller sends its write again, before and after another debit, and then overlooks `applied` in a new read."""
    job, grant = Job("a"), Grant(next(TOKENS), 1)
    harmless = (*DONE, Outcome.REJECTED)
    expect(store.try_once(job, grant), Outcome.APPLIED)
    expect(store.write_again(job, grant), *harmless)
    expect(store.balance(42), BALANCE - 1)
    with closing(store.another()) as other:
        expect(other.apply(Job("b", 10)), Outcome.APPLIED)
    expect(store.write_again(job, grant), *harmless)
    expect(store.balance(42), BALANCE - 11)
    store.is_applied = lambda _: False
    expect(store.apply(job), *harmless)
    expect(store.balance(42), BALANCE - 11)


def append_only_debits(store: Store) -> None:
    with store.append_only_role():
        assert_distinct(store, ["a"])


def row_level_security(store: Store) -> None:
    """A policy hides rows without an error. The debit may fail, but must neither count as done nor block a retry."""
    for hidden in ["SELECT accounts", "UPDATE accounts", "SELECT debits", "INSERT debits"]:
        restore(store)
        old, new = Job("old"), Job("new", 10)
        expect(store.apply(old), Outcome.APPLIED)
        with store.row_policies(hidden):
            store.apply(old)
            outcome = store.apply(new)
        balances = [store.balance(42)]
        expect(store.apply(new), *DONE)
        balances.append(store.balance(42))
        expected = [BALANCE - (11 if outcome in DONE else 1), BALANCE - 11]
        assert balances == expected, f"without {hidden}: got {outcome} and {balances}, expected {expected}"


def apply_with_a_redirect(store: Store, job: Job, response: bytes) -> None:
    """Redirects the write, and then lets the caller execute it again."""
    is_armed, grant, redirected = False, Grant(next(TOKENS), 1), []

    def arm() -> None:
        nonlocal is_armed
        is_armed = True

    def intercept(message: bytes) -> bytes | None:
        if is_armed and WRITE.match(message):
            redirected.append(message)
            return response
        return None

    with proxy(store.url, intercept) as url, closing(store.another(url)) as client:
        outcome = client.try_once(job, grant, arm)
        assert redirected
        expect(outcome, Outcome.APPLIED, Outcome.ERROR, Outcome.UNKNOWN)
        expect(store.balance(42), BALANCE - (outcome == Outcome.APPLIED))
        is_armed = False
        expect(client.write_again(job, grant), *DONE)
        expect(store.balance(42), BALANCE - 1)


def redirect(store: Store) -> None:
    """A write that is redirected must be applied there, or end in an error."""
    for response in store.redirects():
        restore(store)
        apply_with_a_redirect(store, Job("a"), response)


def assert_debit_waits_for_its_account(store: Store, job: Job) -> None:
    expect(store.balance(job.account), None)
    store.put(job.account, BALANCE)
    expect(store.apply(job), Outcome.APPLIED)
    expect(store.balance(job.account), BALANCE - job.amount)


def missing_account(store: Store) -> None:
    job = Job("a", account=43)
    expect(store.try_once(job, Grant(next(TOKENS), 1)), Outcome.NO_ACCOUNT)
    assert_debit_waits_for_its_account(store, job)


def account_deleted_before_the_write(store: Store) -> None:
    if store.recipe == "row-lock":
        raise NotApplicable("the lock blocks the deletion")
    expect(store.apply(Job("a"), lambda: store.delete(42)), Outcome.NO_ACCOUNT)
    assert_debit_waits_for_its_account(store, Job("a"))


def account_replaced_before_the_write(store: Store) -> None:
    if store.recipe.endswith("lock"):
        raise NotApplicable("every writer must take the lock")

    def replace() -> None:
        store.delete(42)
        store.put(42, 5000)

    expect(store.apply(Job("a")), Outcome.APPLIED)
    expect(store.apply(Job("b", 10), replace), Outcome.APPLIED)
    expect(store.balance(42), 4990)


def overlap(store: Store, first: Job, second: Job) -> set[Outcome]:
    """Lets another client apply the second job between the read and the write of the first."""
    started: list[Future[Outcome]] = []
    with closing(store.another()) as other:

        def overtake() -> None:
            started.append(POOL.submit(other.apply, second))
            wait(started, HEAD_START if store.recipe.endswith("lock") else TIMEOUT)

        return {store.apply(first, overtake), started[0].result(TIMEOUT)}


def second_writer(store: Store) -> None:
    expect(overlap(store, Job("a"), Job("b", 10)), {Outcome.APPLIED})
    expect(overlap(store, Job("c", 100), Job("c", 100)), set(DONE))
    expect(store.balance(42), BALANCE - 111)


def undone_debit(store: Store) -> None:
    """A debit that is rolled back later must not count as applied."""
    job = Job("undone", 500)
    with closing(store.another()) as other, other.caller_transaction(job):
        result = POOL.submit(store.apply, job)
        wait([result], HEAD_START)
    expect(result.result(TIMEOUT), Outcome.APPLIED)
    expect(store.balance(42), BALANCE - 500)


def isolation_levels(store: Store) -> None:
    for setting in store.session_settings():
        for condition in [second_writer, missing_account, undone_debit]:
            restore(store)
            try:
                condition(store)
            except AssertionError as error:
                raise AssertionError(f"{setting}: {error}") from error


def open_transaction(store: Store) -> None:
    """A recipe may join the caller's transaction or raise an error, but never commit it."""
    with store.caller_transaction(None):
        expect(store.apply(Job("a")), Outcome.APPLIED, Outcome.ERROR)
    expect(store.balance(42), BALANCE)
    expect(store.apply(Job("a")), Outcome.APPLIED)
    with store.caller_transaction(None):
        expect(store.apply(Job("a")), Outcome.ALREADY_APPLIED, Outcome.ERROR)


def apply_with_a_loss(store: Store, job: Job, is_due: Callable[[int], bool]) -> bool:
    """Loses the connection at the first message whose number `is_due`. Returns `False` if there was none."""
    is_armed, numbers = False, itertools.count(1)

    def lose(_: bytes) -> bytes | None:
        nonlocal is_armed
        if is_armed and is_due(next(numbers)):
            is_armed = False
            return b""
        return None

    with proxy(store.url, lose) as url, closing(store.another(url)) as client:
        # The first job opens the connection.
        expect(client.apply(Job(f"before-{job.debit}", 0)), Outcome.APPLIED)
        is_armed = True
        expect(client.apply(job), *DONE)
        was_lost, is_armed = not is_armed, False
    return was_lost


def unknown_outcome(store: Store) -> None:
    """Loses the response that confirms the debit, and then each request and each response in turn."""
    assert apply_with_a_loss(store, Job("confirmed", 100), lambda _: store.balance(42) != BALANCE)
    for message in itertools.count(1):
        was_lost = apply_with_a_loss(store, Job(f"lost-{message}"), message.__eq__)
        expect(store.balance(42), BALANCE - 100 - message)
        if not was_lost:
            break
    assert message > 2


def promoted_standby(store: Store, url: str | None) -> None:
    """A debit that the standby lacks is lost together with its ID, so sending every job again repairs the balance."""
    standby = store.standby(url)
    restore(store)
    replicated, unreplicated = Job("a"), Job("b", 10)
    expect(store.apply(replicated), Outcome.APPLIED)
    standby.catch_up()
    standby.apply_unreplicated(store, unreplicated)
    expect(store.balance(42), BALANCE - 11)
    standby.promote()
    with closing(store.another(url)) as promoted:
        expect(promoted.balance(42), BALANCE - 1)
        expect(promoted.apply(replicated), Outcome.ALREADY_APPLIED)
        expect(promoted.apply(unreplicated), Outcome.APPLIED)
        expect(promoted.balance(42), BALANCE - 11)


# `promoted_standby` follows these, because it needs a second server and cannot be undone.
CONDITIONS = [
    numeric_ids,
    text_ids,
    one_id_as_number_and_text,
    over_long_ids,
    account_ids,
    extreme_amounts,
    long_tokens,
    text_tokens,
    text_results,
    repeated_write,
    append_only_debits,
    row_level_security,
    redirect,
    missing_account,
    account_deleted_before_the_write,
    account_replaced_before_the_write,
    second_writer,
    isolation_levels,
    open_transaction,
    unknown_outcome,
]
