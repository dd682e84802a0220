/**
 * Escaping within texts of any length. One `replace` with some ten million matches ends the process, and quotes within
 * quotes double at each level: so long texts are done in pieces, and may grow only so much.
 */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';

const PIECE_LENGTH = 1 << 16;
const ADDED_MAX = 1 << 24;

/** `special`: global, and matches a character, or a run of the same one. `addedMax`: by how many characters it may grow (54000). */
export function escaped(
  text: string,
  special: RegExp,
  escape: (run: string) => string,
  addedMax = ADDED_MAX,
): string {
  if (text.length <= PIECE_LENGTH) return text.replace(special, escape);
  let done = '';
  for (let from = 0; from < text.length;) {
    const last = from + PIECE_LENGTH - 1;
    const to = last + ((text.codePointAt(last) ?? 0) > 0xffff ? 2 : 1);
    done += text.slice(from, to).replace(special, escape);
    from = to;
    if (done.length - Math.min(to, text.length) <= addedMax) continue;
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'value has too many characters to escape', {
      detail: `Escapes may add ${addedMax} characters to one value.`,
    });
  }
  return done;
}

export function doubled(run: string): string {
  return run + run;
}

export function behindBackslash(run: string): string {
  return `\\${run.charAt(0)}`.repeat(run.length);
}
