/**
 * Random value generators for TPC-C: non-uniform numbers (clauses 2.1.5 and 2.1.6), and strings, names and zip codes
 * (clause 4.3.2). Money is returned as text with two decimal places, because that is how it is sent.
 */
import type { Random } from '../../workload.ts';

/**
 * The run-time constants of NURand, fixed so that runs are comparable. `C_LAST` and `C_LAST_LOADED` differ by 86. The
 * specification requires a difference from 65 to 119, excluding 96 and 112.
 */
const C_LAST_LOADED = 173;
const C_LAST = 87;
const C_CUSTOMER = 259;
const C_ITEM = 7911;

const SYLLABLES = ['BAR', 'OUGHT', 'ABLE', 'PRI', 'PRES', 'ESE', 'ANTI', 'CALLY', 'ATION', 'EING'];
const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
const LAST_NAMES = 1000;

/** Implements NURand, the non-uniform distribution of clause 2.1.6. `a` and `c` depend on the column. */
function nonUniform(random: Random, a: number, c: number, min: number, max: number): number {
  const mixed = random.between(0, a) | random.between(min, max);
  return ((mixed + c) % (max - min + 1)) + min;
}

export function drawCustomer(random: Random, customers: number): number {
  return nonUniform(random, 1023, C_CUSTOMER, 1, customers);
}

export function drawItem(random: Random, items: number): number {
  return nonUniform(random, 8191, C_ITEM, 1, items);
}

/**
 * Draws a last name that exists in every district. All 1,000 names exist if a district has at least that many
 * customers.
 */
export function drawLastName(random: Random, customers: number): string {
  const names = Math.min(LAST_NAMES, customers);
  return lastName(nonUniform(random, 255, C_LAST, 0, names - 1));
}

/**
 * Returns a customer's last name for loading (clause 4.3.3.1). The first 1,000 customers get each name once, and the
 * rest are random.
 */
export function loadedLastName(random: Random, customer: number): string {
  if (customer <= LAST_NAMES) return lastName(customer - 1);
  return lastName(nonUniform(random, 255, C_LAST_LOADED, 0, LAST_NAMES - 1));
}

/** Builds a last name from three syllables, one for each decimal digit (clause 4.3.2.3). */
export function lastName(number: number): string {
  const digits = [Math.floor(number / 100), Math.floor(number / 10) % 10, number % 10];
  return digits.map((digit) => SYLLABLES[digit] ?? '').join('');
}

/** Draws a string of letters with a length from `min` to `max`. */
export function drawText(random: Random, min: number, max: number): string {
  let text = '';
  for (let length = random.between(min, max); length > 0; length--) {
    text += LETTERS.charAt(random.between(0, LETTERS.length - 1));
  }
  return text;
}

export function drawDigits(random: Random, length: number): string {
  let text = '';
  for (let i = 0; i < length; i++) text += String(random.between(0, 9));
  return text;
}

/** Draws an item's or stock's data string. One in ten contains `ORIGINAL` at a random position (clause 4.3.3.1). */
export function drawData(random: Random): string {
  const text = drawText(random, 26, 50);
  if (random.between(1, 10) > 1) return text;
  const at = random.between(0, text.length - 8);
  return `${text.slice(0, at)}ORIGINAL${text.slice(at + 8)}`;
}

/** Draws a uniform amount from `min` to `max` hundredths, formatted like `12.34`. */
export function drawHundredths(random: Random, min: number, max: number): string {
  return (random.between(min, max) / 100).toFixed(2);
}

/** Shuffles the items in place (Fisher-Yates), and returns them. */
export function shuffle<Item>(random: Random, items: Item[]): Item[] {
  for (let i = items.length - 1; i > 0; i--) {
    const other = random.between(0, i);
    [items[i], items[other]] = [items[other] as Item, items[i] as Item];
  }
  return items;
}
