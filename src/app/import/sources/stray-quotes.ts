/**
 * Distinguishes a multi-line value from separate rows that two stray quotes have joined. Both are valid CSV. A value
 * that begins with a quote extends to the next quote, which may be the inch sign in `5"` several lines later.
 */

/**
 * Checks whether the lines of a multi-line row would look like separate rows if the quotes that span them were ordinary
 * characters. The first line must have at least `width` values, and most other lines, including the last, must resemble
 * it.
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

/** Splits one line into fields. Only quotes that open and close within the line act as quotes. */
function fieldsOf(line: string, separator: string): readonly string[] {
  const fields: string[] = [];
  // Without this bound, repeated searches past the last closing quote would take quadratic time.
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

/**
 * Checks whether two lines look like rows of the same table. A line of prose usually differs: it has a space after each
 * comma, and does not begin with the same kind of value.
 */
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
