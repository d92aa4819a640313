"""Speaks the protocol of ../program.ts with Python's etcd3."""

import collections
import os
import sys
import threading
import time
from urllib.parse import urlparse

import etcd3

clients = {}
watches = collections.defaultdict(set)


def say(*words):
    os.write(1, (" ".join(map(str, words)).replace("\n", " ") + "\n").encode())


def connect(name, url):
    files = dict(ca_cert="ca.pem", cert_cert="app.crt", cert_key="app.key") if url.scheme == "https" else {}
    # Clients with equal options would share one connection.
    return etcd3.client(url.hostname, url.port, timeout=20, grpc_options=[("grpc.primary_user_agent", name)], **files)


def watch(client, key):
    def on_response(response):
        if isinstance(response, Exception):
            say(key, "failed", repr(response))
            watches[client].remove(key)
            if not watches[client]:
                # The library's thread would fill a core for as long as its member is down.
                threading.Event().wait()
        elif response.events:
            say(key, "changed")

    watches[client].add(key)
    client.add_watch_callback(key, on_response)
    say(key, "ok")


def renew(key, lease):
    """The library leaves this to the application."""
    say(key, "ok")
    while True:
        time.sleep(lease.ttl / 6)
        try:
            answers = lease.refresh()
        except Exception as error:
            print(key, repr(error), file=sys.stderr)
            continue
        if any(answer.TTL <= 0 for answer in answers):
            raise RuntimeError("the lease has expired")


def obey(key, verb, argument):
    try:
        if verb == "connect":
            clients[key] = connect(key, urlparse(argument))
        client = clients[key.split("/")[0]]
        if verb == "watch":
            watch(client, key)
        elif verb == "lease":
            lease = client.lease(int(argument))
            client.put(key, "", lease)
            renew(key, lease)
        elif verb == "lock":
            lock = client.lock(key, int(argument))
            if not lock.acquire():
                raise RuntimeError("the lock is taken")
            renew(key, lock.lease)
        else:
            say(key, "ok", client.put(key, "").header.member_id)
    except Exception as error:
        say(key, "failed", repr(error))


etcd3.Lock.lock_prefix = ""
for line in sys.stdin:
    threading.Thread(target=obey, args=line.rstrip("\n").split(" "), daemon=True).start()
