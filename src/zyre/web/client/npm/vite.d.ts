// Types of "zyre/vite".
export interface Options {
  /** The groups that the link of `zyre web dist` includes. By default, the name of the project's folder in capitals. */
  groups?: string | readonly string[];
  /** The address of `zyre web` for the development server, by default "http://127.0.0.1:8080/". With the key behind
   * "#", Vite prints whole links. It never becomes part of the build. */
  url?: string;
  /** Takes the key out of the address before the app starts, for a router with paths such as "#/scores". */
  hashRouter?: boolean;
}

/** Connects the development server with `zyre web`, and marks the build as an app. */
export default function zyre(options?: Options): { name: string };
