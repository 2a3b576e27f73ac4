"""The seeds on a command line."""


def seed_list(text: str) -> list[int]:
    """Reads a text such as `1..9,17`."""
    seeds: list[int] = []
    for part in text.split(","):
        first, _, last = part.partition("..")
        if not (listed := range(int(first), int(last or first) + 1)):
            raise ValueError
        seeds += listed
    return seeds
