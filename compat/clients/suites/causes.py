"""The known causes of failures in the search suites of the client libraries."""

import re

# A pattern is searched in "TEST: MESSAGE". The first cause that matches counts.
CAUSES: dict[str, str] = {
    "suggestions, dictionaries, synonyms and spell checks are missing": r"unknown command 'FT\.(SUG|DICT|SYN|SPELL)",
    "FT.PROFILE, FT.EXPLAIN and _FT.DEBUG are missing": r"unknown command '_?FT\.(PROFILE|EXPLAIN|DEBUG)",
    "FT.MGET and FT.DEL are missing": r"unknown command 'FT\.(MGET|DEL)'",
    "search has no settings and no section in INFO": (
        r"unknown command 'FT\.CONFIG'|CONFIG SET - 'search-"
        r"|\.test_(config_with_removed_ftconfig|info_exposes_search_info)"
    ),
    # The suite's helper answers the refusal of FILTER with FT.DROPINDEX, whose error it then reports.
    "an option, language, scorer or reducer is refused by name": (
        r"is not supported; docs/develop/search\.md|\.test_index_definition: .*Unknown index name"
    ),
    "the test needs the library's default protocol": r"_resp3_bytes_keys\[default-resp3\]: .*'dict' object",
    "FIRST_VALUE follows the order of keys, not of writes": r"\.test_aggregations_groupby\b.*RedisAI",
    "FT.HYBRID reports an execution time of 0": (
        r"\.test_\w*hybrid_search.*assert 0(\.0)? > 0|^FT\.HYBRID .*: assert\.ok\(\w+\.executionTime > 0"
    ),
    "the page with the last row has the cursor 0": r"\.cursorDel: Cursor does not exist|\.cursorRead: .*, id: 0 ",
    "equal results of FT.HYBRID follow the order of keys, not of writes": (
        r"(?s)\.test_hybrid_search_query_with_(vsim_knn|load|load_and_apply)\b.*(item:12|not found in actual list)"
    ),
    "a query without a word scores every match with 1": r"(?s)\.test_hybrid_search_query_with_combine\b.*0\.6666",
}


def cause_of(test: str, message: str) -> str | None:
    return next((cause for cause, pattern in CAUSES.items() if re.search(pattern, f"{test}: {message}")), None)
