/** BACKUP, CANCEL BACKUP, VERIFY BACKUP, SHOW BACKUPS, SHOW BACKUP JOBS and SHOW BACKUP TABLES. */
import type { Statement } from '../../ast/ast-statement.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import type { Parser } from '../parser.ts';
import { fromGrammar } from '../queries/from.ts';
import { backupOptionGrammar, isWordAt } from './backup-options.ts';

export function backupGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const fromRules = $.use(fromGrammar);
  const { backupLocation, backupOptions } = $.use(backupOptionGrammar);

  const rules = $.rules({
    backupWord: (word: string): void => {
      if (!$.RECORDING_PHASE && !isWordAt($, 1, word)) throw $.syntaxErrorAt($.LA(1));
      $.CONSUME(T.Identifier);
    },

    backup: (): Statement => {
      const position = $.CONSUME(T.Identifier).startOffset;
      $.CONSUME(K.to);
      const location = $.SUBRULE(backupLocation);
      return { kind: 'backup', location, options: $.SUBRULE(backupOptions), position };
    },

    cancelBackup: (): Statement => {
      const position = $.CONSUME(T.Identifier).startOffset;
      $.SUBRULE(rules.backupWord, { ARGS: ['backup'] });
      return { kind: 'cancel backup', location: $.SUBRULE(backupLocation), position };
    },

    verifyBackup: (): Statement => {
      const position = $.CONSUME(T.Identifier).startOffset;
      $.SUBRULE(rules.backupWord, { ARGS: ['backup'] });
      const location = $.SUBRULE(backupLocation);
      return { kind: 'verify backup', location, options: $.SUBRULE(backupOptions), position };
    },

    showBackups: (): Statement => {
      const position = $.CONSUME(K.show).startOffset;
      $.CONSUME(T.Identifier);
      $.CONSUME(K.in);
      return { kind: 'show backups', location: $.SUBRULE(backupLocation), position };
    },

    showBackupTables: (): Statement => {
      const position = $.CONSUME(K.show).startOffset;
      $.CONSUME(T.Identifier);
      $.CONSUME(K.tables);
      $.CONSUME(K.in);
      const location = $.SUBRULE(backupLocation);
      const asOf = $.OPTION(() => $.SUBRULE(fromRules.asOfClause));
      const options = $.SUBRULE(backupOptions);
      return { kind: 'show backup tables', location, asOf, options, position };
    },

    showBackupJobs: (): Statement => {
      const position = $.CONSUME(K.show).startOffset;
      $.CONSUME(T.Identifier);
      $.SUBRULE(rules.backupWord, { ARGS: ['jobs'] });
      return { kind: 'show backup jobs', position };
    },
  });

  /** A custom setting may begin with the same word, as in `SHOW backup.target`. */
  const isShown = (word: string): boolean => isWordAt($, 2, word) && $.LA(3).tokenType !== T.Dot;
  const hasTables = (): boolean => $.LA(3).tokenType === K.tables;

  dispatch.addStatement(rules.backup, () => isWordAt($, 1, 'backup'));
  dispatch.addStatement(rules.cancelBackup, () => isWordAt($, 1, 'cancel'));
  dispatch.addStatement(rules.verifyBackup, () => isWordAt($, 1, 'verify'));
  dispatch.addStatement(rules.showBackups, () => isShown('backups'));
  dispatch.addStatement(rules.showBackupTables, () => isShown('backup') && hasTables());
  dispatch.addStatement(rules.showBackupJobs, () => isShown('backup') && !hasTables());
}
