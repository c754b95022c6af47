// Types of page.js.
import type { JoinOptions, Room } from "./zyre.js";

/** Asks for a name, joins the groups of the link, and shows interruptions and refused writes below the header. */
export function enter<Shown = Record<string, any>>(
  options?: JoinOptions & { asks?: boolean; invites?: boolean; hidesKey?: boolean; groups?: string | string[] },
): Promise<Room<Shown>>;

/** Returns the first element that matches a selector. */
export function find<Found = any>(selector: string): Found;

/** Makes an element with properties (`className`, `onclick`) or attributes (`class`, `for`, `aria-label`, `data-id`).
 * `style` is a text or an object, and `class` also a list. Children are elements, lists of them, or texts; a text is
 * never read as markup. */
export function make<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  properties?: Record<string, unknown>,
  ...children: (Node | Iterable<Node> | string | null | undefined)[]
): HTMLElementTagNameMap[Tag];

/** Shows one element for each item, and keeps the element of an item that stays, so that no tap on it is lost. */
export function each<Item, Made extends Element>(
  parent: Element,
  items: Iterable<Item>,
  create: (item: Item) => Made,
  update?: (element: Made, item: Item) => void,
): void;

/** Returns a text that all tabs of this phone share, and changes it if there is a new value. */
export function remembered(name: string, value?: string): string;

/** Returns the QR code of this page as a picture, and its address. */
export function code(): Promise<[HTMLImageElement, HTMLElement]>;

/** Shows the dialog with the code for further guests. */
export function invite<Shown>(room: Room<Shown>): Promise<void>;

/** Returns a text of the page's catalogue in the guest's language. The value `count` chooses the plural form. */
export function t(key: string, values?: Record<string, unknown>, otherwise?: string): string;

/** Gives an element, or one of its attributes, a text that follows the language. */
export function translated<Given extends Element>(element: Given, key: string, values?: Record<string, unknown>, attribute?: string): Given;

/** Returns an error, or sentences of the server, in the guest's language. */
export function explain(problem: unknown): string;

/** Numbers and dates in the guest's language. A time is a `Date`, or an argument for one. */
export const format: {
  readonly language: string;
  readonly locale: string;
  readonly isRightToLeft: boolean;
  number(value: number, options?: Intl.NumberFormatOptions): string;
  percent(part: number): string;
  unit(value: number, unit: string, display?: "long" | "short" | "narrow"): string;
  bytes(bytes: number): string;
  date(time: number | string | Date, options?: Intl.DateTimeFormatOptions): string;
  ago(time: number | string | Date): string;
  list(items: string[]): string;
};

/** Shows the first part as one line, and all parts after a tap. Without any part, hides the element. */
export function caveats(element: HTMLElement, ...parts: (string | Node | false | null | undefined)[]): void;

/** Returns the button that chooses the language. `enter()` puts it into the header. */
export function languageSwitch(): HTMLButtonElement;
