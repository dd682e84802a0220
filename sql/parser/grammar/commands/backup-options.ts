/** The parts that the statements for backups and restores share: a location and a list of options. */
import type { StorageParameter } from '../../ast/ast-schema.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from '../schema/options.ts';

export function backupOptionGrammar($: Parser) {
  const optionRules = $.use(optionGrammar);

  return $.rules({
    backupLocation: (): string => valueOf($.CONSUME(T.StringLiteral)),

    /** `[WITH (deep, key = 'k1')]` */
    backupOptions: (): StorageParameter[] =>
      $.OPTION(() => ($.CONSUME(K.with), $.SUBRULE(optionRules.storageParameters))) ?? [],
  });
}

/**
 * Checks whether a token is the unquoted `word`. Words such as BACKUP are matched by their text and are not keywords,
 * so they remain valid identifiers everywhere.
 */
export function isWordAt($: Parser, ahead: number, word: string): boolean {
  const token = $.LA(ahead);
  return token.tokenType === T.Identifier && token.image.toLowerCase() === word;
}
