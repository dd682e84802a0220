/**
 * Word lists for header detection. In a table that contains only text, common column names are the only way to tell the
 * header from a data row or a title. A word that is not listed is no evidence against a header.
 */

const NAMES = new Set(
  [
    'id key code no nr num number name names first last full given family middle surname firstname lastname username',
    'nickname title label description desc text note notes comment comments remark message subject summary value type',
    'kind category class group tag tags status state role level priority email mail phone telephone tel mobile fax url',
    'website link address street city town place location region county province country zip postcode postal person',
    'user customer client contact author owner employee company department dept team job position product item sku',
    'brand model color colour size unit price cost amount qty quantity count score age gender sex language currency',
    'date time day month year start end version source target word term field column file path question answer',
    'vorname nachname ort stadt land straße strasse plz adresse telefon firma kunde artikel bezeichnung beschreibung',
    'bemerkung typ datum betrag preis menge nom prénom ville pays rue téléphone produit prix montant nombre apellido',
    'ciudad país dirección teléfono producto fecha precio nome cognome città indirizzo cidade endereço naam plaats adres',
  ].flatMap((line) => line.split(' ')),
);

/** Words that label metadata about the whole file, such as `Account,Main` above a bank statement. */
const FACTS = new Set(
  [
    'account holder bank branch iban bic balance opening closing period from to by at on of report statement created',
    'exported generated printed filter konto kontonummer kontoinhaber inhaber saldo kontostand zeitraum von bis compte',
    'titulaire solde cuenta titular',
  ].flatMap((line) => line.split(' ')),
);

/** A title has a year, a colon, four or more words, or a word such as "report". */
const TITLE = /\d{4}|:|\S\s+\S+\s+\S+\s+\S|\b(?:report|list|export|table|overview|directory)\b/i;

/** Longer texts are not looked up. */
const CHARS_MAX = 60;

/** Returns true for a common column name, such as `City`, `First name` or `billing_city`, but not `Kansas City`. */
export function isUsualName(text: string): boolean {
  const words = wordsOf(text);
  const isIdentifier = /^[a-z]\w*$/.test(text);
  return NAMES.has(words.at(-1) ?? '') && (isIdentifier || words.every((word) => NAMES.has(word)));
}

/** Returns true if the text can be the label in a metadata line such as `Owner,Ada Stone`. */
export function isFactLabel(text: string): boolean {
  const words = wordsOf(text);
  const isKnown = words.length > 0 && words.every((word) => NAMES.has(word) || FACTS.has(word));
  return isKnown || text.endsWith(':');
}

export function looksLikeTitle(text: string): boolean {
  return TITLE.test(text);
}

export function isVersionName(text: string): boolean {
  return /^(?:versi[oó]n|versione|versão|ver|firmware)$/.test(wordsOf(text).at(-1) ?? '');
}

function wordsOf(text: string): readonly string[] {
  if (text.length > CHARS_MAX) return [];
  const spaced = text.replace(/(?<=\p{Ll})(?=\p{Lu})/gu, ' ').toLowerCase();
  return spaced.replace('e-mail', 'email').match(/[\p{L}\p{N}]+/gu) ?? [];
}
