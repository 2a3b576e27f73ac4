"""What was measured, as tables: aligned for a terminal, or in Markdown."""

from dataclasses import dataclass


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


def mark(passes):
    return "pass" if passes else "MISS"


def number(value):
    return f"{value:,.0f}"


def text(results, markdown):
    machine = results["machine"]
    about = (f"{machine['cores']} cores ({machine['processor']}), {machine['memory_gib']} GiB, Linux "
             f"{machine['kernel']}; the disk makes {number(machine['syncs_per_second'])} appended blocks "
             f"of 4 KiB durable a second. {machine['program']}.")
    return "\n\n".join([about, *(Table(**table).show(markdown) for table in results["tables"])])
