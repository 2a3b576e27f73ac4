"""The kinds of clients that a situation mixes."""
