/**
 * Checks whether text that was decoded as windows-1252 reads like a Western European language. Almost any bytes decode
 * without an error, so another one-byte encoding shows only in odd words: Polish "Łódź" becomes "£ódŸ".
 */

/** The accented letters that can occur together in a word, for each language. */
const ALPHABETS = [
  'äöüßéë', // German
  'àâæçéèêëîïôœùûüÿ', // French
  'áéíóúüñ', // Spanish
  'áàâãçéêíóôõúü', // Portuguese
  'àçèéíïòóúü', // Catalan
  'àèéìíîòóù', // Italian
  'æøåéèóòô', // Danish, Norwegian
  'åäöéü', // Swedish, Finnish
  'áéèëíïóöúü', // Dutch
];

const LETTER = 'a-zA-ZÀ-ÖØ-öø-ÿŒœŠšŽžŸ';
const VOWEL = 'aeiouyáéíóú';
const WORD = new RegExp(`[${LETTER}]+`, 'g');

/** Letters in positions where Western languages do not have them, and the letters that they usually stand for. */
const ODD_SPELLING = new RegExp(
  [
    `ñ(?![${VOWEL}])`, // ń
    'õ(?!e)', // ő
    'ã(?![oeisz]|$)|[bcgkprsuz]ã$', // ă
    '[ìù].', // ě, ů
    '[^oiutsgrbn]ù', // ů
    `^è[^rvt]|è[${VOWEL}]|[aáeí]è|èk|èn(?![ce])|èek`, // č
    'iæ$|[aeo]æ|æ[ai]', // ć
    'iê$|[wz]ê|ê(?:[dkbw]|cz|st)', // ę
    '(?<![aeiouhjsklmr])ø[ei]|[aeiou]ø[aeiou]|ø[aou]', // ř
    'û(?![tlrncmp]|$)', // ű
    '^œ(?![uid])|œ(?![uidtn])', // ś
    '[^a-z]{4}|^[^a-z]{3}$|^(?!çà|ää|öö)[^a-z]{2}$', // other scripts
  ].join('|'),
);

/** Symbols in positions where they stand for letters. */
const ODD_SYMBOL = new RegExp(
  [
    '[\\x80-\\x9f]|Ÿ|‚[a-z]',
    '[a-z]{3}[–—][a-z]{1,2}\\b|[a-z]‡|[a-z]{2}§',
    `[${LETTER}][‚„¡¿¢¥¹¼¾±£](?![\\d ]*\\d)`,
    `[£¥¢±¹³¼¾][${LETTER}]{2}`,
    `[${LETTER}][^\\0-\\x7f${LETTER}’‘´–—…·×•\\xa0\\xad][${LETTER}]`,
    `[${LETTER}]{3}[³º](?<!\\b[ckd]?m³)`,
    `(?<![\\dnN.])[ªº][a-z]{2}`,
    `[ƒ†‡ˆ˜¤¦¨¬¯¸¶‰][^\\0-@]|[^\\0-@][ƒˆ˜¤¦¨¬¯¸¶‰]`,
  ].join('|'),
);

/** The position of the first word that is probably in another encoding, or -1. */
export function findOddText(text: string): number {
  const symbolAt = text.search(ODD_SYMBOL);
  const before = symbolAt === -1 ? text : text.slice(0, symbolAt);
  for (const { 0: word, index } of before.matchAll(WORD)) {
    if (/[^a-zA-Z]/.test(word) && isOddWord(word)) return index;
  }
  return symbolAt;
}

function isOddWord(word: string): boolean {
  if (/(?<!^Mc|^Mac)(?<=[a-z])[À-ÖØ-ÞŒŠŽŸ]/.test(word)) return true;
  // Names such as Škoda have the same bytes in the Central European encoding.
  const lower = word.replace(/^Š(?=[a-z]{2})/, 's').toLowerCase();
  const accented = lower.match(/[^a-z]/g) ?? [];
  const isOneLanguage = ALPHABETS.some((all) => accented.every((letter) => all.includes(letter)));
  return !isOneLanguage || ODD_SPELLING.test(lower);
}
