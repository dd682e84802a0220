/** Words that stand for a boolean or a missing value. They have that meaning only in columns whose type is not text. */

/** Markers for a missing value, including spreadsheet error codes. */
const MISSING = new Set(
  ['', 'na', 'n/a', 'null', 'none', 'nil', '\\n', '-', '–', '—', '#n/a', '#div/0!'].concat([
    '#ref!',
    '#value!',
    '#name?',
    '#num!',
    '#null!',
  ]),
);

/** Boolean literals as localized spreadsheets write them. */
const TRUE = new Set(['true', 'wahr', 'vrai', 'vero', 'verdadero', 'verdadeiro', 'waar']);
const FALSE = new Set(['false', 'falsch', 'faux', 'falso', 'onwaar']);
/** Further words for true and false. They are accepted only in a column that is already known to be boolean. */
const YES = new Set(['t', 'yes', 'y', 'on', '1', 'ja', 'j', 'oui', 'sí', 'si', 'sim', 'x']);
const NO = new Set(['f', 'no', 'n', 'off', '0', 'nein', 'non', 'não', 'nee']);

export function isMissing(text: string): boolean {
  return text.length < 8 && MISSING.has(text.toLowerCase());
}

export function readBoolean(text: string): boolean | undefined {
  const word = text.toLowerCase();
  if (TRUE.has(word)) return true;
  return FALSE.has(word) ? false : undefined;
}

/** Parses a boolean like `readBoolean`, but also accepts words such as yes and no, and 1 and 0. */
export function readBooleanLenient(text: string): boolean | undefined {
  const word = text.toLowerCase();
  if (YES.has(word)) return true;
  return NO.has(word) ? false : readBoolean(word);
}
