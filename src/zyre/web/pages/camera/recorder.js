// Reads the camera and the microphone of this device.
import { lastingSound } from "./device.js";
import { make, t } from "./page.js";
import { RATE } from "./pieces.js";
import { sleep, toast } from "./zyre-kit.js";

/** @typedef {(kind: "picture" | "sound", bytes: Uint8Array) => Promise<unknown>} Send */

/** Pixels at most, quality of JPEG, and seconds between two pieces. Together they take about 3 Mbit/s. */
const WIDTH = 960;
const QUALITY = 0.7;
const PAUSE = 0.1;
/** Samples that may wait for a slow network. Late sound would delay all that follows. */
const BACKLOG = RATE / 2;
const WORKLET = `registerProcessor("recorder", class extends AudioWorkletProcessor {
  process([[samples]]) { if (samples) this.port.postMessage(samples.slice()); return true; }
})`;

/** Returns the camera, if possible with the microphone. */
export function openCamera() {
  const video = { facingMode: "environment", width: { ideal: WIDTH } };
  // Automatic gain would make a quiet room as loud as a cry.
  const audio = { noiseSuppression: false, echoCancellation: false, autoGainControl: false };
  return navigator.mediaDevices
    .getUserMedia({ video, audio })
    .catch(() => navigator.mediaDevices.getUserMedia({ video }));
}

/** Returns a JPEG, or no bytes before the first picture. @param {HTMLVideoElement} video @param {HTMLCanvasElement} canvas */
async function takePicture(video, canvas) {
  const scale = Math.min(1, WIDTH / video.videoWidth);
  Object.assign(canvas, { width: video.videoWidth * scale, height: video.videoHeight * scale });
  canvas.getContext("2d")?.drawImage(video, 0, 0, canvas.width, canvas.height);
  const jpeg = await new Promise((resolve) => canvas.toBlob(resolve, "image/jpeg", QUALITY));
  return new Uint8Array((await jpeg?.arrayBuffer()) ?? 0);
}

/** @param {MediaStream} stream @param {Send} send @param {() => boolean} goesOn */
async function sendPictures(stream, send, goesOn) {
  const video = make("video", { srcObject: stream, muted: true, playsInline: true });
  const canvas = make("canvas");
  const [track] = stream.getVideoTracks();
  let last = new Uint8Array();
  while (goesOn()) {
    const pause = sleep(PAUSE);
    if (video.paused) video.play().catch(() => {});
    const jpeg = await takePicture(video, canvas);
    // A locked phone repeats its last picture. Viewers must miss it, so that their alarm sounds.
    const isRepeated = document.hidden && jpeg.every((byte, index) => byte === last[index]);
    if (jpeg.length && !track.muted && !video.paused && !isRepeated) await send("picture", jpeg);
    last = jpeg;
    await pause;
  }
}

/** @param {MediaStream} stream @param {AudioContext} context @param {Send} send @param {() => boolean} goesOn */
async function sendSound(stream, context, send, goesOn) {
  const microphone = context.createMediaStreamSource(stream); // throws without one
  const [track] = stream.getAudioTracks();
  await context.audioWorklet.addModule(URL.createObjectURL(new Blob([WORKLET], { type: "text/javascript" })));
  const recorder = new AudioWorkletNode(context, "recorder", { numberOfOutputs: 0 });
  /** @type {number[]} */
  const samples = [];
  recorder.port.onmessage = ({ data }) => samples.push(...data);
  microphone.connect(recorder);
  while (goesOn()) {
    const piece = Int16Array.from(samples.splice(0).slice(-BACKLOG), (one) => 32767 * Math.max(-1, Math.min(1, one)));
    if (piece.length && !track.muted) await send("sound", new Uint8Array(piece.buffer)); // a call mutes the track
    await sleep(PAUSE);
  }
}

/**
 * Sends pieces until `signal` aborts or the device ends the stream, and then closes the stream.
 * @param {MediaStream} stream @param {Send} send @param {AbortSignal} signal
 */
export async function record(stream, send, signal) {
  const context = lastingSound(RATE);
  const goesOn = () => !signal.aborted && stream.getTracks().every(({ readyState }) => readyState === "live");
  sendSound(stream, context, send, goesOn).catch(() => goesOn() && toast(t("sends-no-sound")));
  try {
    await sendPictures(stream, send, goesOn);
  } finally {
    for (const track of stream.getTracks()) track.stop();
    context.close();
  }
}
