"""A Mosquitto broker on loopback, and plain MQTT clients."""

import contextlib
import subprocess
import threading

from paho.mqtt import client as paho

from tests.bridge.support import Server
from tests.support.nodes import until


class Broker(Server):
    """A broker that can be stopped and started again at the same port."""

    program = "mosquitto"
    topic_of_lab = "zyre/group/lab-1"

    def __init__(self, folder, certificate=None):
        """``certificate`` is a file with a key and a certificate, for TLS."""
        super().__init__()
        self.settings = folder / "mosquitto.conf"
        self.settings.write_text(
            f"listener {self.port} 127.0.0.1\nallow_anonymous true\nuser root\nmax_queued_messages 0\n"
        )
        self.url = f"mqtt://127.0.0.1:{self.port}"
        if certificate is not None:
            with self.settings.open("a") as settings:
                settings.write(f"certfile {certificate}\nkeyfile {certificate}\n")
            self.url = f"mqtts://localhost:{self.port}"
        self.start()

    def start(self):
        self.process = subprocess.Popen([self.path, "-c", self.settings], stderr=subprocess.DEVNULL)
        until(self.answers, "the broker answers")

    def listener(self, topic):
        return Device(self, topic)

    def restart(self, setting):
        """Start again with another setting."""
        self.stop()
        name = setting.split()[0]
        kept = [line for line in self.settings.read_text().splitlines() if line.split()[0] != name]
        self.settings.write_text("\n".join([*kept, setting]))
        self.start()

    def stop(self):
        """Ask until it has ended: Mosquitto forgets a signal that arrives just after its port has opened."""

        def has_ended():
            self.process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(0.5)
            return self.process.returncode is not None

        until(has_ended, "the broker ends")


class Device:
    """An MQTT client that keeps what it receives."""

    def __init__(self, broker, *topics):
        self.messages = []
        self.client = paho.Client(paho.CallbackAPIVersion.VERSION2, protocol=paho.MQTTv5)
        subscribed = threading.Event()
        self.client.on_message = lambda client, data, message: self.messages.append((message.topic, message.payload))
        self.client.on_connect = lambda client, *rest: client.subscribe([(topic, 1) for topic in topics])
        self.client.on_subscribe = lambda *rest: subscribed.set()
        self.client.connect("127.0.0.1", broker.port)
        self.client.loop_start()
        until(subscribed.is_set, "the device has subscribed")

    def publish(self, topic, payload, retain=False):
        self.client.publish(topic, payload, qos=1, retain=retain).wait_for_publish(10)

    def payloads(self, topic):
        return [payload for name, payload in self.messages[:] if name == topic]

    def close(self):
        self.client.disconnect()
        self.client.loop_stop()
        self.client.reinitialise()  # closes its sockets
