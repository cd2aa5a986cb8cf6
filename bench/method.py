"""The statement of the method below the table of side-by-side.py."""
import collections
from typing import Any

import quiet

Saved = dict[str, Any]  # a row of the table, with the setting in which it was measured

DAMAGE = ("lost", "duplicated", "reordered", "corrupt")


def either(rows: list[Saved], key: str, form: str = "{}") -> str:
    """Returns a value of the setting. Rows that were measured again may have another one."""
    return " or ".join(dict.fromkeys(form.format(row[key]) for row in rows))


def warming(rows: list[Saved]) -> str:
    """Returns how the clusters were warmed for most of the rows."""
    ways = collections.Counter(" ".join(row["warmed"]) or "Nothing was warmed." for row in rows)
    most, count = ways.most_common(1)[0]
    if count == len(rows):
        return most
    return f"{most} Rows from another start of the clusters: {len(rows) - count}."


def disturbances(rows: list[Saved]) -> str:
    rule = f"over {quiet.MOST_STEAL * 100:g} % steal time"
    if all(row["othersJudged"] for row in rows):
        rule += f" or {quiet.MOST_OTHER_CORES:g} cores of other load"
    else:
        rule += " (other load may be unseen)"
    steal = max(row["steal"] for row in rows) * 100
    discarded = sum(row["discarded"] for row in rows)
    return f"Steal time was at most {steal:.1f} % in a run. Rounds discarded for {rule}: {discarded}."


def statement(rows: list[Saved], first_command: str) -> str:
    """Returns one paragraph on all rows. first_command is empty if the first row is not among them."""
    lines = [f"**Method.** {either(rows, 'servers')}, on {either(rows, 'machine')}."]
    if len({row["servers"] for row in rows}) > 1:
        lines.append("**The rows are from different builds.**")
    if settings := sorted({setting for row in rows for setting in row["settings"]}):
        lines.append("Kafka also had " + ", ".join(f"`{setting}`" for setting in settings) + ".")
    if all(row["own"] for row in rows):
        lines.append("The three nodes of each cluster and the client share one machine and one disk.")
    lines.append(f"Overwriting 4 KiB with fdatasync took {rows[0]['disk']}.")
    lines.append(warming(rows))
    lines.append(
        f"Figures are medians over the rounds, of alternating runs of {either(rows, 'seconds', '{:g} s')}."
        " The disk is synced before each run."
    )
    if first_command:
        lines.append(f"The first row is `{first_command}`.")
    lines.append("Bold ratios are worse. A 95 % confidence interval needs four rounds.")
    lines.append(disturbances(rows))
    checked: collections.Counter[str] = collections.Counter()
    for row in rows:
        checked.update(row["checked"])
    damage = ", ".join(f"{kind} {checked[kind]:,}" for kind in DAMAGE)
    lines.append(f"{checked['read']:,} acknowledged records were read back: {damage}.")
    return "\n".join(lines) + "\n"
