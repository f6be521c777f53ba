"""Stands in for `python -m MODULE ARGS`: python -IS launch.py SOCKET MODULE ARGS.

The fork server runs the module with this process's descriptors, folder and environment. The module
ends when this process does, and this process with the module's status.
"""

import marshal
import os
import socket
import sys


def main() -> None:
    """Hands the request over, and waits for the status."""
    # A trainer also inherits its socket and its shared memory: trainer/PROTOCOL.md.
    descriptors = range(5 if "WEIR_TRAINER" in os.environ else 3)
    with socket.socket(socket.AF_UNIX) as server:
        server.connect(sys.argv[1])
        socket.send_fds(server, [b"."], descriptors)
        os.closerange(3, len(descriptors))
        server.sendall(marshal.dumps((sys.argv[2:], os.getcwd(), dict(os.environ))))
        status = server.recv(1)
    sys.exit(status[0] if status else "the forked process was killed")


if __name__ == "__main__":
    main()
