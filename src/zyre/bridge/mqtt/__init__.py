"""Connects groups of a cluster with an MQTT broker.

    with zyre.Node("gateway") as node, MqttBridge(node, "mqtt://broker", groups=["SENSORS"]):
        ...

See docs/reference/mqtt.md. Needs the extra ``mqtt``.
"""

try:
    from zyre.bridge.mqtt.bridge import MqttBridge
except ModuleNotFoundError as error:
    from zyre.support.installation import missing_module

    raise ImportError(f"zyre.bridge.mqtt needs {missing_module(error.name, 'mqtt')}") from error

__all__ = ["MqttBridge"]
