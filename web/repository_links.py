"""An mdBook preprocessor that points the links that leave docs/ at the repository.

The pages use relative links, so that they also work in a checkout, but the book contains only docs/.
FENCEPOST_SOURCE_URL is the address under which the repository's files are served. The default is this checkout.
"""

import json
import os
import posixpath
import re
import sys
from pathlib import Path
from typing import Any

SOURCE_URL = os.environ.get("FENCEPOST_SOURCE_URL") or Path(__file__).resolve().parents[1].as_uri()
UPWARD_LINK = re.compile(r"(?<=\]\()\.\./[^)#\s]*")


def rewrite_page(path: str, text: str) -> str:
    def target(link: re.Match[str]) -> str:
        file = posixpath.normpath(posixpath.join("docs", posixpath.dirname(path), link[0]))
        return link[0] if file.startswith("docs/") else f"{SOURCE_URL.rstrip('/')}/{file}"

    return UPWARD_LINK.sub(target, text)


def rewrite_chapters(items: list[Any]) -> None:
    for chapter in (item["Chapter"] for item in items if "Chapter" in item):
        chapter["content"] = rewrite_page(chapter["path"], chapter["content"])
        rewrite_chapters(chapter["sub_items"])


# mdBook first runs `supports RENDERER`, to which exit code 0 means yes.
if __name__ == "__main__" and sys.argv[1:2] != ["supports"]:
    _context, book = json.load(sys.stdin.buffer)
    rewrite_chapters(book["items"])
    json.dump(book, sys.stdout)
