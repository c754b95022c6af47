// Types of files.js.
import type { Files, Room, SharedFile } from "./zyre.js";

/** Returns the files of the shared folder, the oldest first. */
export function list<Shown>(room: Room<Shown>): Promise<Omit<SharedFile, "id">[]>;

/** Uploads a file, and resolves to its final name. After an interruption, it continues where it has stopped. */
export function upload<Shown>(room: Room<Shown>, file: File, options?: Parameters<Files["add"]>[1]): Promise<string>;

/** Returns a photo or film in its full size, without the place where it was taken. A picture of an unknown format is
 * redrawn as JPEG. Throws if that fails, for archives and route files, and for any other file whose first or last
 * megabyte shows a position. Other files pass unchanged. */
export function withoutPlace(file: File): Promise<File>;

/** Like `withoutPlace`, and turns a photo upright, with at most `most` pixels in a row: 2560 by default. */
export function upright(file: File, most?: number): Promise<File>;
