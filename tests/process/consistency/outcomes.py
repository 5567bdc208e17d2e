"""What a client can know about a request."""
import collections

Result = collections.namedtuple("Result", "node request invoked completed reply")


class Error(Exception):
    @property
    def code(self):
        return str(self).split(maxsplit=1)[0]


class Refused(Error):
    """The request has not taken effect, and never will."""


class Unknown(Error):
    """It may have taken effect, or may later."""


def has_failed(reply):
    return isinstance(reply, (Refused, Unknown))
