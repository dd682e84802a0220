/**
 * Checks whether text that was decoded as windows-1252 looks like a Western European language. Almost any bytes decode
 * without an error, so only implausible words reveal a different single-byte encoding: Polish "Łódź" becomes "£ódŸ".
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

/**
 * Matches letters in positions where Western European languages do not use them. Each line notes the letter that was
 * probably misdecoded.
 */
const ODD_SPELLING = new RegExp(
  [
    `ñ(?![${VOWEL}])`, // ń
    'õ(?!e)', // ő
    'ã(?![oeisz]|$)|[bcgkprsuz]ã$(?<!^(?:g|ec|i|tee)rã)', // ă
    '[ìù].', // ě, ů
    '[^oiutsgrbn]ù', // ů
    `^è[^rvtxpz]|è(?!ix)[${VOWEL}]|[aáeí]è|èk|èn(?![cet]|ia$|$)|èek|[^p]iè$`, // č
    '[iy]æ$|[aeou]æ|æ(?!isk)[ai]', // ć
    '(?<!ss|l)iê$|[wz]ê|ê(?:[dkbw]|c[iz]|st|p[^e])', // ę
    '[aeo]ò$', // ň
    'ç[tsjr]|[âî]s?$', // ē, ā, ī
    '(?:(?<![aeiouhjsklmr])ø(?=[ei])|[aeiou]ø(?=[aeiou]))(?!erne$|(?<!oø)en$|(?<=^bø)e$)|ø[aou]', // ř
    'û(?![tlrncmp]|$)|...û$', // ű
    '^œ(?![uid])|œ(?![uidtn])', // ś
    '[^a-z]{4}|^[^a-z]{3}$|^(?!çà|ää|öö)[^a-z]{2}$', // other scripts
  ].join('|'),
);

/** Matches symbols that legitimately appear next to letters in Western European text. */
const USUAL_SYMBOL = new RegExp(
  [
    '[£¥](?=(?:[bmt]n|mm|mil|bil|p[acmw]|ea\\b|each|ex\\b|inc|net|GBP|JPY|[BM]N))', // £bn
    '(?<=[a-z]{3})£(?![a-zA-Z])', // Price£
    '(?<=[a-zA-Z]{3})[®™](?=[A-Z]{2}|[A-Z][a-z]|[a-z]\\d|s\\b)', // Acme®Pro
    '(?<![a-zA-Z])[¼¾](?=(?:in|lb|oz|tsp|tbsp|cup)\\b)', // ¼lb
    '(?<![a-zA-Z])±(?=[A-Z]{2})', // ±SD
    '(?<=\\b[nN])[°º]', // n°de
  ].join('|'),
  'g',
);

/** Matches symbols in positions where they are probably misdecoded letters. */
const ODD_SYMBOL = new RegExp(
  [
    '[\\x80-\\x9f]|Ÿ|‚[a-z]',
    '[a-z]{3}[–—][a-z]{1,2}\\b|[a-z]‡|[a-z]{2}§',
    `[${LETTER}][‚„¡¿¢¥¹¼¾±£](?![\\d ]*\\d)`,
    `[£¥¢±¹³¼¾][${LETTER}]{2}`,
    `[${LETTER}][^\\0-\\x7f${LETTER}’‘´–—…·×•\\xa0\\xad][${LETTER}]`,
    '³[¹±ê]|(?<![a-zA-Z])©[a-z]{3}',
    `[${LETTER}]{3}[³º](?<!\\b[ckd]?m³)`,
    `(?<![\\dnN.])[ªº][a-z]{2}`,
    `[ƒ†‡ˆ˜¤¦¨¬¯¸¶‰][^\\0-@]|[^\\0-@][ƒˆ˜¤¦¨¬¯¸¶‰]`,
  ].join('|'),
);

/** Returns the position of the first text that was probably decoded with the wrong encoding, or -1. */
export function findOddText(text: string): number {
  const symbolAt = text.replace(USUAL_SYMBOL, ' ').search(ODD_SYMBOL);
  const before = symbolAt === -1 ? text : text.slice(0, symbolAt);
  for (const { 0: word, index } of before.matchAll(WORD)) {
    if (/[^a-zA-Z]/.test(word) && isOddWord(word)) return index;
  }
  return symbolAt;
}

function isOddWord(word: string): boolean {
  if (/(?<!^Mc|^Mac)(?<=[a-z])[À-ÖØ-ÞŒŠŽŸ]/.test(word)) return true;
  // Accept names such as Škoda: Š is the same byte in the Central European encoding, so it decodes correctly either
  // way.
  const lower = word.replace(/^Š(?=[a-z]{2})/, 's').toLowerCase();
  const accented = lower.match(/[^a-z]/g) ?? [];
  const isOneLanguage = ALPHABETS.some((all) => accented.every((letter) => all.includes(letter)));
  return !isOneLanguage || ODD_SPELLING.test(lower);
}
