/** Recognizes the row count that psql, sqlcmd and mysql print below a result. psql translates it. */
const ROW_COUNT =
  /^\((\d+) ?(?:rows?|row\(s\)|Zeilen?|lignes?|filas?|rig(?:a|he)|linhas?|rad(?:er)?|строк[аи]?|行记录|行|개 행)(?: \p{L}+)?\)$|^(\d+) rows? in set\b/u;

export function rowCountIn(line: string): number | undefined {
  const match = ROW_COUNT.exec(line.trimEnd());
  return match === null ? undefined : Number(match[1] ?? match[2]);
}
