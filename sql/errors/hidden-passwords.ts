/** Keeps passwords out of the errors that quote a statement. Clients write their errors to logs. */
import { HIDDEN, hidePasswords } from '../../base/hide-passwords.ts';
import { SqlError, errorPosition, syntaxErrorNear } from './sql-error.ts';

/** Removes the quoted token from an error about `text`, if the token may be a part of a password. */
export function withoutQuotedPassword(error: unknown, text: string): unknown {
  if (!(error instanceof SqlError) || error.facts?.kind !== 'near token') return error;
  const { problem, token } = error.facts;
  const shown = hidePasswords(text);
  // A token that begins before the hidden text can extend into it, unless it is a word.
  const isShownWord =
    (error.position ?? Infinity) < errorPosition(text, shown.length - HIDDEN.length) &&
    /^\w+$/.test(token);
  if (shown === text || isShownWord || token === ';') return error;
  const { message, facts } = syntaxErrorNear(problem, HIDDEN);
  return error.with({ message, facts });
}
