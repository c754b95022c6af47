"""Listens to the samples that a page sends to its loudspeaker."""

from tests.support.nodes import until

#: ``peak()`` is the loudest sample of the last two seconds. It needs no timer of the page.
EAR = """{
    const connect = AudioNode.prototype.connect;
    AudioNode.prototype.connect = function (target, ...rest) {
        if (target instanceof AudioDestinationNode) {
            window.sound = this.context;
            connect.call(this, (sound.ear ??= new AnalyserNode(sound, { fftSize: 32768 })));
        }
        return connect.call(this, target, ...rest);
    };
    window.peak = () => {
        const samples = new Float32Array(32768);
        window.sound?.ear.getFloatTimeDomainData(samples);
        return samples.reduce((most, sample) => Math.max(most, sample));
    };
    navigator.vibrate = () => (window.hasVibrated = true);
}"""
RINGS = "peak() > 0.5"
IS_SILENT = "peak() < 0.01"
QUIET_ROOM = ("--format", "lavfi", "color=red:size=160x120:rate=12[out0];anoisesrc=r=16000:a=0.003[out1]")


def armed_viewer(browser, url, script="", button="Sound on"):
    phone = browser.open("about:blank")
    phone.before_load(EAR + script)
    phone.go(url)
    phone.says("Live")
    phone.says("The alarm is off")
    phone.tap(button)
    # Without a sound card, WebKit's sound may fail to start. The page then asks for another tap.
    until(
        lambda: "The alarm is on" in phone.text() or ("allows no sound" in phone.text() and phone.touch("#readiness"))
    )
    return phone
