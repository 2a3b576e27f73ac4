"""Draws the ratios of `--overview` as an SVG bar chart. The same results give the same bytes.

The scale is logarithmic and the same in all columns, so half the rate gets as long a bar as twice the rate.
"""

import math
from html import escape
from typing import Any

# Sizes in pixels. A column has room for a number on either side of its bars.
WIDTH, MARGIN, NAMES, NUMBER, COLUMN_MIN, TOP, ROW, BAR = 1090, 16, 250, 42, 190, 112, 20, 13
DOUBLING_MAX = 60
# The chart has its own background, because a page's theme can differ from the scheme that the browser prefers.
STYLE = """
text { fill: #1f2328 } .note { fill: #59636e } line { stroke: #818b98 }
.page { fill: #ffffff } .stripe { fill: #f3f5f7 } .faster { fill: #2b7bd0 } .slower { fill: #d9771e }
@media (prefers-color-scheme: dark) {
  text { fill: #f0f6fc } .note { fill: #a5adb8 } .page { fill: #0d1117 } .stripe { fill: #181e27 }
}
"""


def text(x: float, y: float, content: str, anchor: str = "start", attributes: str = "") -> str:
    return f'<text x="{x:.1f}" y="{y}" text-anchor="{anchor}" {attributes}>{escape(content)}</text>'


def rectangle(x: float, y: float, width: float, height: float, kind: str) -> str:
    return f'<rect x="{x:.1f}" y="{y}" width="{width:.1f}" height="{height}" class="{kind}"/>'


def extent(column: dict[str, Any], doubling: int) -> tuple[float, float]:
    """Returns the pixels that a column needs left and right of its axis, if a factor of two takes `doubling`."""
    lengths = [0, *(doubling * math.log2(ratio) for ratio in column["ratios"].values())]
    left, right = NUMBER - min(lengths), NUMBER + max(lengths)
    padding = max(0, COLUMN_MIN - left - right) / 2
    return left + padding, right + padding


def draw_column(column: dict[str, Any], loads: list[str], x: float, doubling: int) -> list[str]:
    left, right = extent(column, doubling)
    axis, middle = x + left, x + (left + right) / 2
    parts = [
        text(middle, TOP - 28, column["title"], "middle", 'font-size="13" font-weight="bold"'),
        text(middle, TOP - 12, column["subtitle"], "middle", 'class="note" font-size="11"'),
    ]
    for load, ratio in column["ratios"].items():
        y, length = TOP + ROW * loads.index(load), doubling * math.log2(ratio)
        kind, anchor, gap = ("faster", "start", 4) if ratio >= 1 else ("slower", "end", -4)
        parts.append(rectangle(axis + min(0, length), y + (ROW - BAR) / 2, abs(length), BAR, kind))
        parts.append(text(axis + length + gap, y + 14, f"{ratio:.2f}" if ratio < 10 else f"{ratio:.1f}", anchor))
    return [*parts, f'<line x1="{axis:.1f}" x2="{axis:.1f}" y1="{TOP}" y2="{TOP + ROW * len(loads)}"/>']


def svg(results: dict[str, Any]) -> str:
    if not (columns := results.get("chart")):
        raise SystemExit("--plot needs results of --overview, from its part redis, kvrocks, etcd or tasks")
    fullest_first = sorted(columns, key=lambda column: -len(column["ratios"]))
    loads = list(dict.fromkeys(load for column in fullest_first for load in column["ratios"]))
    room, height = WIDTH - NAMES - MARGIN, TOP + ROW * len(loads) + 36
    doubling = next(it for it in range(DOUBLING_MAX, 0, -1) if sum(sum(extent(one, it)) for one in columns) <= room)
    title = "The rate of three Arakoon nodes, as a multiple of the alternative's"
    note = (
        f"All servers sync every write, and share {results['machine']['cores']} cores and one disk. A load has 50 "
        "clients or tasks unless stated. Empty cells were not measured."
    )
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}" '
        'role="img" font-family="Helvetica, Arial, sans-serif" font-size="12">',
        f"<title>{escape(title)}</title><style>{STYLE}</style>",
        rectangle(0, 0, WIDTH, height, "page"),
        text(MARGIN, 28, title, attributes='font-size="16" font-weight="bold"'),
        text(MARGIN + 280, 51, "The scale is logarithmic.", attributes='class="note"'),
        text(MARGIN, height - 13, note, attributes='class="note" font-size="11"'),
    ]
    for at, kind in ((MARGIN, "slower"), (MARGIN + 140, "faster")):
        parts += [rectangle(at, 40, BAR, BAR, kind), text(at + BAR + 6, 51, f"Arakoon is {kind}")]
    for row, load in enumerate(loads):
        if row % 2 == 0:
            parts.append(rectangle(MARGIN / 2, TOP + ROW * row, WIDTH - MARGIN, ROW, "stripe"))
        parts.append(text(MARGIN, TOP + ROW * row + 14, load))
    x = float(NAMES)
    for column in columns:
        parts += draw_column(column, loads, x, doubling)
        x += sum(extent(column, doubling))
    return "\n".join([*parts, "</svg>", ""])
