/** Title case and case folding, which JavaScript lacks. Both are derived from its upper and lower case. */
import { spend } from '../../../base/work-budget.ts';
import { characterCount, lowerCase, upperCase } from '../../types/text/characters.ts';

const CHEROKEE = /\p{Script=Cherokee}/u;
const ASCII_CASE_BIT = 0x20;
const SEGMENTING_STEPS = 20;

function foldedCharacter(char: string): string {
  const upper = char.toUpperCase();
  return CHEROKEE.test(char) ? upper : upper.toLowerCase();
}

/** Full case folding, in which `ß` becomes `ss`. Only Turkish and Azerbaijani have rules of their own. */
export function folded(text: string, locale: string): string {
  const dotted = /^(tr|az)$/.test(locale) ? text.replaceAll('I', 'ı').replaceAll('İ', 'i') : text;
  return dotted.toLowerCase().replace(/[^\0-\x7fı]/gu, foldedCharacter);
}

/** Simple case folding, which maps each character to one character. */
export function simplyFolded(text: string): string {
  return text.replace(/[A-Z]|[^\0-\x7fıİ]/gu, (char) => {
    const full = foldedCharacter(char);
    return characterCount(full) === 1 ? full : char.toLowerCase();
  });
}

/** Implements `initcap` with one character for each character. A word is a run of letters and digits. */
export function simplyCapitalized(text: string): string {
  if (/^[\0-\x7f]*$/.test(text))
    return lowerCase(text).replace(/(?<![a-z\d])[a-z]/g, (first) =>
      String.fromCharCode(first.charCodeAt(0) ^ ASCII_CASE_BIT),
    );
  return text.replace(
    /([\p{L}\p{N}])([\p{L}\p{N}]*)/gu,
    (_, first: string, rest: string) => upperCase(first) + lowerCase(rest),
  );
}

/** Implements `initcap`, using the locale's word boundaries. Segmenting takes quadratic time, so it works in parts. */
export function capitalized(text: string, locale: string): string {
  spend(text.length * SEGMENTING_STEPS);
  const segmenter = new Intl.Segmenter(locale, { granularity: 'word' });
  return text.replace(/\S{1,1000}/gu, (part) =>
    Array.from(segmenter.segment(part), ({ segment }) => capitalizedWord(segment, locale)).join(''),
  );
}

function capitalizedWord(word: string, locale: string): string {
  const [, before = '', first = '', rest = ''] =
    /^([^\p{L}\p{N}\p{S}\p{Co}]*)(.?)(.*)$/su.exec(word) ?? [];
  // The form of a sigma depends on the letter before it.
  const lower = rest.includes('Σ')
    ? (first + rest).toLocaleLowerCase(locale).slice(first.toLocaleLowerCase(locale).length)
    : rest.toLocaleLowerCase(locale);
  return before + titleCase(first, locale) + lower;
}

function titleCase(char: string, locale: string): string {
  if (!/\p{Changes_When_Titlecased}/u.test(char)) return char;
  const digraph = ['Ǆǅǆ', 'Ǉǈǉ', 'Ǌǋǌ', 'Ǳǲǳ'].find((forms) => forms.includes(char));
  if (digraph !== undefined) return digraph.charAt(1);
  // Unlike upper case, title case keeps Greek accents and the iota subscript.
  const upper = char === 'i' ? char.toLocaleUpperCase(locale) : char.toUpperCase();
  if (upper.length > 1 && upper.endsWith('\u0399')) {
    const title = `${upper.slice(0, -1)}\u0345`;
    return title.normalize().length === 1 ? title.normalize() : title;
  }
  return upper.replace(/(?<=\p{Lu}).+/u, (rest) => rest.toLowerCase());
}
