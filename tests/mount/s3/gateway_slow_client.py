"""The two programs of gateway_slow_client.sh: relay|check IP TOP"""
import os
import pathlib
import socket
import sys
import threading
import time

from gateway_client import Client

IP, TOP = sys.argv[2], pathlib.Path(sys.argv[3])
BUSY = TOP / "busy"


def forward(source, target, is_uplink):
    while data := source.recv(65536):
        while is_uplink and data and BUSY.exists():
            target.sendall(data[:1])
            data = data[1:]
            time.sleep(3.1)
        target.sendall(data)
    target.shutdown(socket.SHUT_WR)


def relay():
    listener = socket.create_server((IP, 7100))
    (TOP / "listening").touch()
    while True:
        client, member = listener.accept()[0], socket.create_connection((IP, 7001))
        threading.Thread(target=forward, args=(client, member, True)).start()
        threading.Thread(target=forward, args=(member, client, False)).start()


def check():
    s3 = Client(f"{IP}:9001", {"access_key": os.environ["AWS_ACCESS_KEY_ID"],
                               "secret_key": os.environ["AWS_SECRET_ACCESS_KEY"]})
    (TOP / "c/bucket").mkdir()
    with open(TOP / "c/bucket/log", "ab", buffering=0) as f:
        os.fsync(f.fileno())
        for method, status in ("GET", 200), ("DELETE", 409):
            f.write(b"row")
            BUSY.touch()
            relief = threading.Timer(3, BUSY.unlink)
            relief.start()
            reply = s3(method, "/bucket/log").expect(status)
            assert method != "GET" or reply.body == b"row", reply.body
            relief.join()
    assert s3("GET", "/bucket/log").body == b"rowrow"


{"relay": relay, "check": check}[sys.argv[1]]()
