/** Parses the text of a `jsonb` value without rounding. Numbers in that text never have an exponent. */

/** A double represents every decimal of up to 15 digits. */
const LONG_NUMBER = /[\d.]{16}/;
const TOKEN = /\\.|"|-?\d[\d.]*/g;

/** A number that JavaScript would round becomes a string, the type that `pg` uses for `bigint` and `numeric`. */
export function parseExactly(text: string | null | undefined): unknown {
  if (text === null || text === undefined) return null;
  if (!LONG_NUMBER.test(text)) return JSON.parse(text);
  let isInString = false;
  const quoted = text.replace(TOKEN, (token) => {
    if (token === '"') isInString = !isInString;
    return isInString || token === '"' || isExact(token) ? token : `"${token}"`;
  });
  return JSON.parse(quoted);
}

function isExact(decimal: string): boolean {
  const number = Number(decimal);
  if (Math.abs(number) > Number.MAX_SAFE_INTEGER) return false;
  return digitsOf(decimal) === digitsOf(number.toExponential());
}

function digitsOf(number: string): string {
  return number.replace(/e.*|[-.]/g, '').replace(/^0+|0+$/g, '');
}
