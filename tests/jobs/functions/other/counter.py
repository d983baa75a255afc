"""A module with the name of another, which Python would import in its place."""


def add() -> None:
    pass
