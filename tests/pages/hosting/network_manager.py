"""A model of NetworkManager for nmcli, on the bus in DBUS_SYSTEM_BUS_ADDRESS. The system's Python runs it.

    network_manager.py none | off | client | home | wpa3 | simple [ADDRESS]

The computer has no radio, one that is switched off, one that cannot be a hotspot, or one that is in the Wi-Fi "home".
That Wi-Fi may have WPA3. A simple radio starts no hotspot with protected management frames.
The template of python-dbusmock lacks secrets, addresses and hotspots; they are added here.
"""

import sys

import dbus
import dbus.mainloop.glib
import dbus.service
import dbusmock
from dbusmock.templates import networkmanager as model
from gi.repository import GLib

SECURITY = "802-11-wireless-security"
ADDRESSES = "/org/freedesktop/NetworkManager/IP4Config/1"
#: Flags of a radio: all ciphers, and the mode of an access point.
CIPHERS, ACCESS_POINT = 0x3F, 0x40


def public_settings(profile):
    return {name: {key: part[key] for key in part if key != "psk"} for name, part in profile.settings.items()}


def secrets(profile, name):
    return {name: {key: value for key, value in profile.settings.get(name, {}).items() if key == "psk"} or empty()}


def empty():
    return dbus.Dictionary({}, signature="sv")


def update(profile, settings, *_):
    settings[SECURITY].setdefault("psk", profile.settings[SECURITY]["psk"])
    profile.settings = settings
    profile.EmitSignal(model.CSETTINGS_IFACE, "Updated", "", [])  # nmcli's editor waits for this
    return empty()


def activate(manager, profile, device, point, plain=model.activate_connection):
    if sys.argv[1] == "simple" and dbusmock.get_object(profile).settings[SECURITY].get("pmf") != 1:
        raise dbus.DBusException("the radio refuses the key")
    for active in list(manager.Get(model.MANAGER_IFACE, "ActiveConnections")):
        if dbusmock.get_object(active).Get(model.ACTIVE_CONNECTION_IFACE, "Connection") == profile:
            return dbus.ObjectPath(active)
    return plain(manager, profile, device, point)


def add_and_activate(manager, settings, device, point):
    settings["connection"]["type"] = "802-11-wireless"
    profile = dbus.ObjectPath(model.SettingsAddConnection(dbusmock.get_object(model.SETTINGS_OBJ), settings))
    stored = dbusmock.get_object(profile)
    stored.update = update
    stored.AddMethod(model.CSETTINGS_IFACE, "Update2", "a{sa{sv}}ua{sv}", "a{sv}", "ret = self.update(self, *args)")
    return profile, model.activate_connection(manager, profile, device, point)


def main(kind, own="127.0.0.42"):
    dbus.mainloop.glib.DBusGMainLoop(set_as_default=True)
    model.ConnectionGetSettings, model.ConnectionGetSecrets = public_settings, secrets
    model.add_and_activate_connection, model.activate_connection = add_and_activate, activate
    name = dbus.service.BusName(model.BUS_NAME, dbus.SystemBus())
    root = dbusmock.DBusMockObject(name, model.MAIN_OBJ, dbusmock.OBJECT_MANAGER_IFACE, {}, "/dev/null", True)
    dbusmock.mockobject.objects[model.MAIN_OBJ] = root
    root.AddTemplate("networkmanager", {})
    if kind != "none":
        path = model.AddWiFiDevice(root, "radio", "wlan0", 20 if kind == "off" else 30)
        device = dbusmock.get_object(path)
        flags = dbus.UInt32(CIPHERS if kind == "client" else CIPHERS | ACCESS_POINT)
        device.Set(model.WIRELESS_DEVICE_IFACE, "WirelessCapabilities", flags)
        address = dbus.Dictionary({"address": own, "prefix": dbus.UInt32(8)}, signature="sv")
        about = {"AddressData": dbus.Array([address], signature="a{sv}")}
        root.AddObject(ADDRESSES, "org.freedesktop.NetworkManager.IP4Config", about, [])
        device.AddProperty(model.DEVICE_IFACE, "Ip4Config", dbus.ObjectPath(ADDRESSES))
    if kind in ("home", "wpa3"):
        settings = {
            "connection": {"id": "Home"},
            "802-11-wireless": {"ssid": dbus.ByteArray("Caf\u00e9: 2;4".encode())},
            SECURITY: {"key-mgmt": "sae" if kind == "wpa3" else "wpa-psk", "psk": "back\\slash:1"},
        }
        add_and_activate(dbusmock.get_object(model.MANAGER_OBJ), settings, path, "/")
    print("ready", flush=True)
    GLib.MainLoop().run()


if __name__ == "__main__":
    main(*sys.argv[1:])
