"""Paho as an application uses it: echoes each message of TOPIC/in to TOPIC/out, until it is killed.

Usage: paho_client.py PORT TRANSPORT VERSION TOPIC [PAYLOAD]
With PAYLOAD it publishes that once, and leaves.
"""

import sys

from paho.mqtt import client as mqtt
from paho.mqtt import publish

port, transport, version, topic, *payload = sys.argv[1:]
options = {"protocol": int(version), "transport": transport}
login = {"username": "anna", "password": "password-of-anna"}

if payload:
    publish.single(topic, payload[0], hostname="127.0.0.1", port=int(port), auth=login, **options)
    sys.exit()


def echo(client, _data, message):
    client.publish(f"{topic}/out", message.payload, message.qos, properties=getattr(message, "properties", None))


paho = mqtt.Client(**options)
paho.username_pw_set(**login)
paho.will_set(f"{topic}/out", "offline", qos=1)
paho.on_connect = lambda client, *_: client.subscribe(f"{topic}/in", qos=2)
paho.on_subscribe = lambda client, *_: client.publish(f"{topic}/out", "online", qos=1)
paho.on_message = echo
paho.connect("127.0.0.1", int(port))
paho.loop_forever()
