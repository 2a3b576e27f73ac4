"""What was measured, as tables: aligned for a terminal, or in Markdown."""

import statistics
from dataclasses import dataclass

P99_TIMES_MAX = 2
GAP_MS_MAX = 800
P999_MS_MAX = 50
START_S_MAX = 10
MANY_KEYS_RATIO = 0.6
FOLLOWER_RATIO = 0.85
# Over a network: what an update may take beside one sync and one round trip.
MORE_THAN_DELAY_MS, P99_TIMES_P50, NETWORK_RATIO = 0.3, 1.5, 0.7


@dataclass
class Table:
    title: str
    headings: list
    rows: list
    notes: str = ""

    def show(self, markdown):
        cells = [self.headings, *([str(cell) for cell in row] for row in self.rows)]
        if markdown:
            lines = ["| " + " | ".join(row) + " |" for row in cells]
            lines.insert(1, "|---" + "|---:" * (len(self.headings) - 1) + "|")
            begin = f"### {self.title}\n\n"
        else:
            widths = [max(len(row[column]) for row in cells) for column in range(len(self.headings))]
            lines = [
                "  ".join(cell.ljust(width) if column == 0 else cell.rjust(width)
                          for column, (cell, width) in enumerate(zip(row, widths))).rstrip()
                for row in cells
            ]
            begin = f"{self.title}\n\n"
        return begin + "\n".join(lines) + (f"\n\n{self.notes}" if self.notes else "")


def median(figures, name):
    return statistics.median(figure[name] for figure in figures)


def rate(figures):
    return median(figures, "per_second")


def ratio(row, other="Redis"):
    return rate(row["servers"]["Arakoon"]) / rate(row["servers"][other])


def of_turns(figures, others):
    """The ratio in each turn: median, lowest, highest. How far apart they are says what a ratio is worth."""
    ratios = [one["per_second"] / other["per_second"] for one, other in zip(figures, others)]
    if len(ratios) < 2:
        return ""
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


def mark(passes):
    return "pass" if passes else "MISS"


def number(value):
    return f"{value:,.0f}"


def repetitions(setting):
    count, seconds = setting["repetitions"], setting["seconds"]
    return f"Medians of {count} repetitions of {seconds} s in turns" if count > 1 else f"Once, {seconds} s"


def beside(results, other):
    """Rates, ratios and latencies of ours beside another server's."""
    rows = []
    for row in results["rows"]:
        theirs, ours = row["servers"][other], row["servers"]["Arakoon"]
        shown = compared = ratio(row, other)
        target = f"{row['target']:g}"
        if row["beside"]:
            first = next(it for it in results["rows"] if it["name"] == row["beside"])
            compared = rate(ours) / rate(first["servers"]["Arakoon"])
            target = f"{target} of ours at 50: {compared:.2f}"
        p99s = [median(figures, "p99_us") / 1000 for figures in (theirs, ours)]
        cells = [row["name"], number(rate(theirs)), number(rate(ours)), f"{shown:.2f}", of_turns(ours, theirs),
                 target, mark(compared >= row["target"]), f"{p99s[0]:.2f}", f"{p99s[1]:.2f}"]
        if other == "Redis":
            # The target is for 50 clients.
            holds = ", 50 clients" in row["name"]
            cells.append(mark(p99s[1] <= P99_TIMES_MAX * p99s[0]) if holds else "")
        rows.append(cells)
    headings = ["Load", f"{other} /s", "Arakoon /s", "Ratio", "Of single turns", "Target", "",
                f"{other} p99 ms", "Arakoon p99 ms"]
    return headings + (["At most twice"] if other == "Redis" else []), rows


def processors(results, other):
    """Who used the processors."""
    rows = []
    for row in results["rows"]:
        for server in (other, "Arakoon"):
            figures = row["servers"][server]
            parts = figures[0]["cpu_s_per_million"]
            of_parts = ", ".join(
                f"{part} {statistics.median(it['cpu_s_per_million'][part] for it in figures):.1f}"
                for part in parts
            )
            rows.append([row["name"], server, of_parts, f"{median(figures, 'load_cpu'):.2f}",
                         f"{median(figures, 'idle_cpu'):.2f}"])
    return ["Load", "Server", "CPU s per million", "Load generator, cores", "Idle servers, cores"], rows


def of_all_servers(results):
    """Each server's rate as a ratio to Redis', and its processor time, if there are more than two."""
    names = list(results["rows"][0]["servers"])
    if len(names) <= 2:
        return []
    rows = []
    for row in results["rows"]:
        rows.append([row["name"]])
        for figures in row["servers"].values():
            us = statistics.median(sum(it["cpu_s_per_million"].values()) for it in figures)
            rows[-1].append(f"{rate(figures) / rate(row['servers']['Redis']):.2f}, {us:.1f}")
    return [Table("Ratio to Redis' rate, and microseconds of all processes for a command", ["Load", *names], rows)]


def how_measured(setting, keys):
    return f"{repetitions(setting)}, {keys:,} random keys, 100-byte values."


def tables(results):
    # The tables of --overview state their own repetitions.
    if "chart" in results:
        return [Table(**table) for table in results["tables"]]
    setting = results["setting"]
    how = how_measured(setting, setting["keys"])
    found = []
    if redis := results.get("redis"):
        title = f"Three nodes ({setting['engine']}) beside one Redis {redis['redis']} that syncs every write"
        found.append(Table(title, *beside(redis, "Redis"), f"{how} Load: {redis['load']}, one thread."))
        found.append(Table(
            "Processor time beside Redis", *processors(redis, "Redis"),
            "Followers: both together. MSET counts as one command.",
        ))
        found += of_all_servers(redis)
    if types := results.get("types"):
        title = f"Collections, streams and scripts beside one Redis {types['redis']} that syncs every write"
        found.append(Table(title, *beside(types, "Redis"), f"{repetitions(setting)}. Load: {types['load']}, one thread."))
        found += of_all_servers(types)
    found += [Table(**table) for table in results.get("tables", [])]
    if etcd := results.get("etcd"):
        found.append(Table(
            f"Three nodes beside three of etcd {etcd['etcd']}", *beside(etcd, "etcd"),
            f"{how} etcd's load: compat/etcd-load, a connection per client, at the leader.",
        ))
        found.append(Table("Processor time beside etcd", *processors(etcd, "etcd")))
    if gap := results.get("gap"):
        found.append(Table(
            "kill -9 of the master, one client: time without an acknowledged write",
            ["Kills", "Median ms", "Longest ms", "Target: median ms", ""],
            [[len(gap["gaps_ms"]), number(gap["median_ms"]), number(gap["longest_ms"]), GAP_MS_MAX,
              mark(gap["median_ms"] <= GAP_MS_MAX)]],
        ))
    for trouble in results.get("follower", []):
        rows = []
        for row in trouble["rows"]:
            whole, troubled = rate(row["whole"]), rate(row["troubled"])
            p99s = [f"{median(row[part], 'p99_us') / 1000:.2f}" for part in ("whole", "troubled")]
            rows.append([row["name"], number(whole), number(troubled), f"{troubled / whole:.2f}",
                         of_turns(row["troubled"], row["whole"]), FOLLOWER_RATIO,
                         mark(troubled / whole >= FOLLOWER_RATIO), *p99s])
        found.append(Table(
            f"One follower {trouble['how'].replace('-', ' ')}",
            ["Load", "Whole /s", "Troubled /s", "Ratio", "Of single turns", "Target", "", "Whole p99 ms",
             "Troubled p99 ms"],
            rows, how_measured(setting, trouble["keys"]),
        ))
    if background := results.get("background"):
        rows = []
        for row in background["rows"]:
            figures = row["figures"]
            ms = [f"{figures[name] / 1000:.2f}" for name in ("p50_us", "p99_us", "p999_us", "max_us")]
            rows.append([row["name"], row["work"], number(figures["per_second"]), *ms,
                         mark(figures["p999_us"] <= P999_MS_MAX * 1000)])
        found.append(Table(
            f"Beside background work ({setting['engine']})",
            ["Load", "Work", "/s", "p50 ms", "p99 ms", "p99.9 ms", "Greatest ms", f"p99.9 at most {P999_MS_MAX} ms"],
            rows, "Once.",
        ))
    if network := results.get("network"):
        found.append(over_a_network(network, setting))
    if many := results.get("many_keys"):
        found += of_many_keys(many, setting)
    return found


def over_a_network(network, setting):
    delay_ms, sync_ms = network["delay_ms"], network["sync_ms"]
    p50_ms, p99_ms = (median(network["steady"], name) / 1000 for name in ("p50_us", "p99_us"))
    p50_max = sync_ms + delay_ms + MORE_THAN_DELAY_MS
    far, near = rate(network["far"]), rate(network["near"])
    rows = [
        [f"SET, {network['per_second']} a second: p50 ms", f"{p50_ms:.2f}", f"at most {p50_max:.2f}",
         mark(p50_ms <= p50_max)],
        ["the same: p99 ms", f"{p99_ms:.2f}", f"at most {P99_TIMES_P50 * p50_max:.2f}",
         mark(p99_ms <= P99_TIMES_P50 * p50_max)],
        ["the same without the delay: p50 ms", f"{median(network['steady_near'], 'p50_us') / 1000:.2f}", "", ""],
        ["SET, 50 clients, pipeline 16: /s, of those without the delay", f"{far / near:.2f}",
         f"at least {NETWORK_RATIO}", mark(far / near >= NETWORK_RATIO)],
    ]
    return Table(
        f"{delay_ms:g} ms round trip between the nodes ({setting['engine']})", ["What", "Seen", "Target", ""], rows,
        f"{repetitions(setting)}. One sync of this disk takes {sync_ms:.2f} ms when nobody else uses it.",
    )


def of_many_keys(many, setting):
    few, keys = many["keys"]
    names = [f"{few} keys", f"{keys} keys"]
    rows = []
    for row in many["rows"]:
        few_figures, many_figures = sides = [row["servers"][name] for name in names]
        rates = [rate(figures) for figures in sides]
        p99s = [f"{median(figures, 'p99_us') / 1000:.2f}" for figures in sides]
        rows.append([row["name"], *map(number, rates), f"{rates[1] / rates[0]:.2f}",
                     of_turns(many_figures, few_figures), MANY_KEYS_RATIO,
                     mark(rates[1] / rates[0] >= MANY_KEYS_RATIO), *p99s])
    yield Table(
        f"{keys:,} keys beside {few:,} ({setting['engine']}, cache {setting['cache']})",
        ["Load", f"{few:,}: /s", f"{keys:,}: /s", "Ratio", "Of single turns", "Target", "",
         f"{few:,}: p99 ms", f"{keys:,}: p99 ms"],
        rows, f"{repetitions(setting)}. Writing the keys took {many['fill_s']:.0f} s, and the largest node then had "
              f"{max(many['disk_bytes']) / 1e9:.1f} GB on disk.",
    )
    memory = many["resident_bytes"]
    mib = lambda sizes: [f"{size / 2**20:,.0f}" for size in sizes]
    yield Table(
        f"Memory of each node (VmRSS, MiB), {keys:,} keys",
        ["When", "n1", "n2", "n3"],
        [["empty", *mib(memory["empty"])], ["filled", *mib(memory["filled"])],
         ["after the load", *mib(memory["after_load"])],
         ["filled, per million keys", *mib(memory["per_million_keys"])]],
    )
    answering = [start["answering_s"] for start in many["starts"]]
    whole = [start["whole_s"] for start in many["starts"]]
    rebuild = many["rebuild"]
    yield Table(
        f"Start with {keys:,} keys after kill -9 of all nodes",
        ["How", "Answers after s (longest)", "Up to date after s (longest)", "Target s", ""],
        [[f"process crash, {len(answering)} times", f"{max(answering):.1f}", f"{max(whole):.1f}",
          START_S_MAX, mark(max(answering) <= START_S_MAX)],
         ["store lost on all nodes, once", f"{rebuild['answering_s']:.1f}", f"{rebuild['whole_s']:.1f}", "", ""]],
        "A lost store is made anew from head and log, as after a power cut.",
    )


def text(results, markdown):
    machine = results["machine"]
    about = (f"{machine['cores']} cores ({machine['processor']}), {machine['memory_gib']} GiB, Linux "
             f"{machine['kernel']}; the disk makes {number(machine['syncs_per_second'])} appended blocks "
             f"of 4 KiB durable a second. {machine['program']}.")
    return "\n\n".join([about, *(table.show(markdown) for table in tables(results))])
