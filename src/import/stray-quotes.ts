/**
 * Tells a text with line breaks from rows that two stray quotes have joined. Both are valid CSV: a value that begins with a
 * quote takes in everything up to the next quote, such as the inch sign in `5"` some lines below.
 */

/**
 * Whether each line of a row would be a row like the first if the quotes that span lines were ordinary characters.
 * A line with fewer than `width` values is only part of a row.
 */
export function looksLikeRows(row: string, separator: string, width: number): boolean {
  if (separator === '') return false;
  const [first = [], ...others] = row
    .split(/[\r\n]+/)
    .filter((line) => line.trim() !== '')
    .map((line) => fieldsOf(line, separator));
  const last = others.at(-1) ?? [];
  const alike = others.filter((fields) => areAlike(first, fields));
  const isWhole = first.length > 1 && first.length >= width;
  return isWhole && alike.includes(last) && alike.length * 2 > others.length;
}

/** The values of a line. Quotes that open and close within the line keep their meaning. */
function fieldsOf(line: string, separator: string): readonly string[] {
  const fields: string[] = [];
  // Searching again past the last closing quote would take quadratic time.
  const lastClosing = line.lastIndexOf(`"${separator}`);
  for (let from = 0; from <= line.length;) {
    const isClosed = line[from] === '"' && from < lastClosing;
    const closing = isClosed ? line.indexOf(`"${separator}`, from + 1) : -1;
    const isLastQuoted = line[from] === '"' && closing === -1 && line.endsWith('"');
    const found = isLastQuoted ? -1 : line.indexOf(separator, Math.max(from, closing));
    const end = found === -1 ? line.length : found;
    fields.push(line.slice(from, end));
    from = end + 1;
  }
  return fields;
}

/** Prose has a space after a comma, and rarely begins with the kind of value that the first column has. */
function areAlike(first: readonly string[], other: readonly string[]): boolean {
  const isSpaced = (fields: readonly string[]): boolean =>
    fields.slice(1).every((field) => field.startsWith(' '));
  const isNumeric = ([field = '']: readonly string[]): boolean => /^"?[-+]?\d[^a-z]*$/i.test(field);
  return (
    first.length === other.length &&
    isSpaced(first) === isSpaced(other) &&
    isNumeric(first) === isNumeric(other)
  );
}
