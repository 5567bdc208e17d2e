"""Users and their passwords on the members of a cluster."""
from harness import await_event, receive_line, resp


def accepts(node, user, password):
    with node.connect() as s:
        s.sendall(resp("AUTH", user, password))
        return receive_line(s).startswith(b"+OK")


def await_login(nodes, user, password, expected=True):
    await_event(f"{user}:{password} is {expected}", lambda: all(accepts(n, user, password) == expected for n in nodes), every=0.02)


def acl(node, words, password=None):
    return node.client(password=password).execute_command("ACL", *words.split())
