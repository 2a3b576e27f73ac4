"""Writes the tables of compat/clients/results.md, and the snippets of compat/clients/settings.md."""

import re
import textwrap
from pathlib import Path

HERE = Path(__file__).resolve().parent
PAGE = HERE / "results.md"
SETTINGS_PAGE = HERE / "settings.md"
LANGUAGES = {".py": "python", ".mjs": "js", ".rs": "rust", ".go": "go", ".java": "java", ".cfg": "haproxy", ".php": "php"}
COLUMNS = ["basics", "8 MiB value", "pipeline", "MULTI and WATCH", "expiry", "scan", "subscription"]


def replace(page, mark, inside):
    text = page.read_text()
    begin, end = f"<!-- {mark}: begin -->", f"<!-- {mark}: end -->"
    pattern = re.compile(re.escape(begin) + ".*?" + re.escape(end), re.DOTALL)
    assert pattern.search(text), f"{page} has no {begin}"
    page.write_text(pattern.sub(lambda _: f"{begin}\n{inside}\n{end}", text))


def cell(features, known, column):
    of = {name: ok for name, (ok, _) in features.items() if name.split(",")[0] == column}
    if not of:
        return ""
    versions = sorted({name.rsplit("RESP", 1)[1] for name in of if "RESP" in name})
    if all(of.values()):
        return "RESP" + " and ".join(versions) if versions else "yes"
    return f"no: {known[column]}" if column in known else "FAILS"


def merged(cells):
    """One cell for the checks before "subscription", which names them unless all have the same result."""
    if len(set(cells)) == 1:
        return cells[0]
    return "; ".join(f"{column}: {it}" for column, it in zip(COLUMNS, cells) if it)


def matrix(results):
    lines = ["| Client | Six checks | Subscription | Other checks |", "|---|---|---|---|"]
    for client, features, _ in results:
        if isinstance(features, str):
            continue
        cells = [cell(features, client.known, column) for column in COLUMNS]
        shown = {*COLUMNS, "goes on after a failover"}
        others = {name: ok for name, (ok, _) in features.items() if name.split(",")[0] not in shown}
        def show(name, ok):
            known = client.known.get(name)
            return f"`{name}`" if ok else f"`{name}` no: {known}" if known else f"`{name}` FAILS"

        other = ", ".join(show(name, ok) for name, ok in others.items())
        lines.append(f"| {client.name} | {merged(cells[:-1])} | {cells[-1]} | {other} |")
    return "\n".join(lines)


def pauses(results):
    lines = ["| Client | Pause, ms | Writes lost | Errors | Applied despite the error | Applied twice |"]
    lines.append("|---|---:|---:|---:|---:|---:|")
    for client, _, failover in results:
        if failover:
            lines.append(
                f"| {client.name} | {failover['gap_ms']} | {failover['lost']} of {failover['acknowledged']} "
                f"| {failover['failed']} | {failover['failed_but_applied']} | {failover['applied_twice']} |"
            )
    return "\n".join(lines)


def programs(results):
    lines = ["| Program | Version | What works | Jobs lost | Refused | Run twice |"]
    lines.append("|---|---|---|---:|---:|---:|")
    for client, features, failover in results:
        if isinstance(features, str):
            lines.append(f"| {client.name} | {client.version} | not run: {features} | | | |")
            continue
        shown = {name: ok for name, (ok, _) in features.items() if name != "goes on after a failover"}
        works = "; ".join(name if ok else f"{name} FAILS" for name, ok in shown.items())
        jobs = " |  | "
        if failover:
            it = failover
            jobs = f"{it['lost']} of {it['acknowledged']} | {it['failed']} | {it['applied_twice']}"
        lines.append(f"| {client.name} | {client.version} | {works} | {jobs} |")
    return "\n".join(lines)


def snippets(results):
    """Each stands in a client's file between `snippet: TITLE` and `end`, in comments."""
    parts, seen = [], set()
    for source in (client.source for client, *_ in results):
        if not source or source in seen:
            continue
        seen.add(source)
        language = LANGUAGES[Path(source).suffix]
        text = (HERE / source).read_text()
        pattern = r"^ *(?:#|//) snippet: ([^\n]*)\n(.*?)^ *(?:#|//) end$"
        for title, code in re.findall(pattern, text, re.DOTALL | re.MULTILINE):
            parts.append(f"### {title}\n\nFrom `compat/clients/{source}`:\n\n```{language}\n{textwrap.dedent(code).strip()}\n```")
    return "\n\n".join(parts)


def write(results):
    """Those parts of which there are results."""
    of_clients = [result for result in results if not result[0].version]
    of_programs = [result for result in results if result[0].version]
    if of_clients:
        replace(PAGE, "matrix", matrix(of_clients))
        replace(PAGE, "pauses", pauses(of_clients))
        replace(SETTINGS_PAGE, "snippets", snippets(of_clients))
    if of_programs:
        replace(PAGE, "programs", programs(of_programs))
