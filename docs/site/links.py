"""An mdBook preprocessor for the two kinds of links that work in the repository, but not on the site.

A README.md is index.html there. A file outside of docs/ is not on the site, so its link becomes its path.
"""

import json
import posixpath
import re
import sys
from typing import Any

# Code is matched too, so that nothing within it counts as a link.
CODE_OR_LINK = re.compile(
    r"^ *```(?s:.*?)^ *```|`[^`\n]*`|\[(?P<text>(?:`[^`]*`|[^\[\]`])*)\]\((?P<path>[^)#:\s]+)(?P<anchor>#[^)\s]*)?\)",
    re.MULTILINE,
)


def adapt(page: str, content: str) -> str:
    """Returns the content of a page, whose path is relative to docs/, with links for the site."""

    def replace(found: re.Match[str]) -> str:
        text, path, anchor = found["text"], found["path"], found["anchor"] or ""
        if not path:
            return found[0]
        target = posixpath.normpath(posixpath.join("docs", posixpath.dirname(page), path))
        if not target.startswith("docs/"):
            return text if text.strip("`") == target else f"{text} (`{target}` in the repository)"
        return f"[{text}]({re.sub(r'README[.]md$', 'index.md', path)}{anchor})"

    return CODE_OR_LINK.sub(replace, content)


def adapt_all(items: list[Any]) -> None:
    for item in items:
        if isinstance(item, dict) and (chapter := item.get("Chapter")):
            chapter["content"] = adapt(chapter["path"], chapter["content"])
            adapt_all(chapter["sub_items"])


# With arguments, mdBook only asks whether a renderer is supported.
if __name__ == "__main__" and len(sys.argv) == 1:
    _, book = json.load(sys.stdin)
    adapt_all(book["items"])
    json.dump(book, sys.stdout)
