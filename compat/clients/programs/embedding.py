"""An embedding that needs no model, so that the programs can state the nearest neighbours and their distances."""

import math
import re

WORDS = ["red", "green", "apple", "car", "fast", "sweet", "rain", "sun"]
DIMENSIONS = len(WORDS) + 1


def embed(text: str) -> list[float]:
    """Counts the known words. The last dimension marks a text without any, because a zero vector has no direction."""
    found = re.findall(r"\w+", text.lower())
    counts = [float(found.count(word)) for word in WORDS]
    return [*counts, 0.0 if any(counts) else 1.0]


def embed_all(texts: list[str]) -> list[list[float]]:
    return [embed(text) for text in texts]


def distance(left: str, right: str) -> float:
    """Returns the cosine distance of two texts, rounded to four places."""
    product = sum(a * b for a, b in zip(embed(left), embed(right), strict=True))
    return round(1 - product / math.hypot(*embed(left)) / math.hypot(*embed(right)), 4)
