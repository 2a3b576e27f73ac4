"""A leaderboard with redis-py. A unit adds to a player's score, and reads the player's rank and the top ten."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found"

import random

from phases import URL, concurrently, measure, same
from redis import Redis

PLAYERS = 100_000
TOP = 10
server = Redis.from_url(URL, decode_responses=True)


def first_scores() -> dict[str, int]:
    scores = random.Random(0)
    return {f"player:{number}": scores.randrange(1_000_000) for number in range(PLAYERS)}


def game(number: int) -> tuple[str, int]:
    """Returns the player and the points of a game."""
    choices = random.Random(number)
    return f"player:{choices.randrange(PLAYERS)}", choices.randrange(1, 10_000)


def play(number: int) -> None:
    player, points = game(number)
    server.zincrby("scores", points, player)
    same(server.zrevrank("scores", player) in range(PLAYERS), True)
    same(len(server.zrevrange("scores", 0, TOP - 1, withscores=True)), TOP)


def check(numbers: range) -> None:
    scores = first_scores()
    for player, points in map(game, numbers):
        scores[player] += points
    players = [game(number)[0] for number in numbers]
    same(server.zmscore("scores", players), [scores[player] for player in players])
    same(server.zrevrange("scores", 0, TOP - 1), sorted(scores, key=lambda it: (scores[it], it), reverse=True)[:TOP])


def main() -> None:
    server.zadd("scores", first_scores())
    measure(lambda numbers: concurrently(play, numbers), check)
