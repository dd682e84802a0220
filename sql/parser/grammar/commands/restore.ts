/** RESTORE TABLE, RESTORE DATABASE and RESTORE CLUSTER. */
import type { RestoreTarget, RestoredTable } from '../../ast/ast-restore.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import type { Parser } from '../parser.ts';
import { fromGrammar } from '../queries/from.ts';
import { backupOptionGrammar, isWordAt } from './backup-options.ts';

export function restoreGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const fromRules = $.use(fromGrammar);
  const backupRules = $.use(backupOptionGrammar);

  const rules = $.rules({
    restore: (): Statement => {
      const position = $.CONSUME(T.Identifier).startOffset;
      const target = $.SUBRULE(rules.restoreTarget);
      $.CONSUME(K.from);
      const location = $.SUBRULE(backupRules.backupLocation);
      const asOf = $.OPTION(() => $.SUBRULE(fromRules.asOfClause));
      const options = $.SUBRULE(backupRules.backupOptions);
      return { kind: 'restore', target, location, asOf, options, position };
    },

    restoreTarget: (): RestoreTarget =>
      $.OR<RestoreTarget>([
        {
          ALT: () => {
            $.CONSUME(K.table);
            return { kind: 'tables', tables: $.commaSeparated(rules.restoredTable) };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.database);
            const { name } = $.SUBRULE(nameRules.identifier);
            const newName = $.OPTION(
              () => ($.CONSUME(K.as), $.SUBRULE2(nameRules.identifier).name),
            );
            return { kind: 'database', name, newName };
          },
        },
        { ALT: () => ($.CONSUME(K.cluster), { kind: 'cluster' }) },
      ]),

    restoredTable: (): RestoredTable => {
      const name = $.SUBRULE(nameRules.qualifiedName);
      const newName = $.OPTION(() => ($.CONSUME(K.as), $.SUBRULE2(nameRules.qualifiedName)));
      return { name, newName };
    },
  });

  dispatch.addStatement(rules.restore, () => isWordAt($, 1, 'restore'));
}
