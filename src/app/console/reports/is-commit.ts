/** Recognizes the statement that commits a block, in its normalized text. The browser code uses this too. */
export function isCommit(query: string): boolean {
  return /^(?:commit|end)\b/i.test(query);
}
