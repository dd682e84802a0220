/** The grammar of ALTER TABLE and its actions, which also apply to views and indexes. */
import type { ColumnTuningChange } from '../../ast/ast-maintenance.ts';
import type { SwitchTriggers } from '../../ast/ast-routine.ts';
import type { AlterTable, AlterTableAction, StorageParameter } from '../../ast/ast-schema.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type { Expr, Identifier } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { expressionGrammar } from '../expressions/expression.ts';
import { typeNameGrammar } from '../expressions/type-names.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { queryGrammar } from '../queries/query.ts';
import { unsupportedGrammar } from '../unsupported.ts';
import { constraintAttributeGrammar } from './constraint-attributes.ts';
import { optionGrammar } from './options.ts';
import { isInheritanceActionNext, partitionGrammar } from './partition.ts';
import { isConstraintNext, tableGrammar } from './table.ts';
import { tuningGrammar } from './tuning.ts';
import { userTypeGrammar } from './user-types.ts';

type RowSecurityChange = Extract<AlterTableAction, { kind: 'row security' }>['change'];
type IdentityChange = Pick<
  Extract<AlterTableAction, { kind: 'set identity' }>,
  'always' | 'options'
>;

export function alterTableGrammar($: Parser) {
  const attributeRules = $.use(constraintAttributeGrammar);
  const dispatch = $.use(dispatchGrammar);
  const expressionRules = $.use(expressionGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const partitionRules = $.use(partitionGrammar);
  const queryRules = $.use(queryGrammar);
  const tableRules = $.use(tableGrammar);
  const tuningRules = $.use(tuningGrammar);
  const typeNameRules = $.use(typeNameGrammar);
  const unsupportedRules = $.use(unsupportedGrammar);
  const userTypeRules = $.use(userTypeGrammar);

  const rules = $.rules({
    alterTable: (position: number): Statement => {
      const objectType = $.OR<AlterTable['objectType']>([
        { ALT: () => ($.CONSUME(K.table), 'table') },
        { ALT: () => ($.CONSUME(K.view), 'view') },
        {
          ALT: () => {
            $.CONSUME(K.materialized);
            $.CONSUME1(K.view);
            return 'materialized view';
          },
        },
      ]);
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const only = $.OPTION(() => $.CONSUME(K.only)) !== undefined;
      const table = $.SUBRULE(nameRules.qualifiedName);
      $.OPTION1(() => $.CONSUME(T.Star));
      const actions = $.commaSeparated(rules.alterAction);
      return { kind: 'alter table', objectType, table, ifExists, only, actions, position };
    },

    alterAction: (): AlterTableAction => {
      const position = $.here();
      return $.OR<AlterTableAction>([
        { ALT: () => $.SUBRULE(rules.addAction, { ARGS: [position] }) },
        { ALT: () => $.SUBRULE(rules.dropAction, { ARGS: [position] }) },
        { ALT: () => $.SUBRULE(rules.alterColumn, { ARGS: [position] }) },
        { ALT: () => $.SUBRULE(rules.renameAction, { ARGS: [position] }) },
        { ALT: () => $.SUBRULE(rules.setAction, { ARGS: [position] }) },
        { ALT: () => ({ kind: 'tuning', tuning: $.SUBRULE(tuningRules.indexRole), position }) },
        {
          ALT: () => {
            $.CONSUME(K.reset);
            const parameters = $.SUBRULE(optionRules.storageParameters);
            return { kind: 'set storage', parameters, reset: true, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.validate);
            $.CONSUME(K.constraint);
            const name = $.SUBRULE(nameRules.identifier);
            return { kind: 'validate constraint', name, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.owner);
            $.CONSUME(K.to);
            return { kind: 'owner to', name: $.SUBRULE(nameRules.roleName), position };
          },
        },
        { ALT: () => $.SUBRULE(rules.leaderPreference, { ARGS: [position] }) },
        {
          // SPLIT is matched by its text and is not a keyword, so it remains a valid identifier elsewhere.
          GATE: () => $.LA(1).image.toLowerCase() === 'split' && $.isSecond(K.at),
          ALT: () => {
            $.CONSUME(T.Identifier);
            return { kind: 'split at', rows: $.SUBRULE(rules.splitPoints), position };
          },
        },
        {
          GATE: () => $.isSecond(K.row) || $.isSecond(K.force),
          ALT: () => {
            const change = $.SUBRULE(rules.rowSecurityChange);
            return { kind: 'row security', change, position };
          },
        },
        {
          GATE: () => $.isSecond(K.trigger) || $.LA(3).tokenType === K.trigger,
          ALT: () => $.SUBRULE(rules.switchTriggers),
        },
        {
          GATE: () => isInheritanceActionNext($),
          ALT: () => $.SUBRULE(partitionRules.familyAction),
        },
        { ALT: () => ({ kind: 'of type', type: $.SUBRULE(userTypeRules.typeOfTable), position }) },
        { ALT: () => $.SUBRULE(rules.refusedAction, { ARGS: [position] }) },
      ]);
    },

    switchTriggers: (): SwitchTriggers => {
      const position = $.here();
      const firing = $.SUBRULE(optionRules.triggerFiring);
      $.CONSUME(K.trigger);
      const which = $.OR2<Pick<SwitchTriggers, 'name' | 'includesKeys'>>([
        { ALT: () => ($.CONSUME(K.all), { name: undefined, includesKeys: true }) },
        { ALT: () => ($.CONSUME(K.user), { name: undefined, includesKeys: false }) },
        { ALT: () => ({ name: $.SUBRULE(nameRules.identifier).name, includesKeys: false }) },
      ]);
      return {
        kind: 'switch triggers',
        name: which.name,
        includesKeys: which.includesKeys,
        firing,
        position,
      };
    },

    rowSecurityChange: (): RowSecurityChange => {
      const change = $.OR<RowSecurityChange>([
        { ALT: () => ($.CONSUME(K.enable), 'enable') },
        { ALT: () => ($.CONSUME(K.disable), 'disable') },
        { ALT: () => ($.CONSUME(K.force), 'force') },
        {
          ALT: () => {
            $.CONSUME(K.no);
            $.CONSUME1(K.force);
            return 'no force';
          },
        },
      ]);
      $.CONSUME(K.row);
      $.CONSUME(K.level);
      $.CONSUME(K.security);
      return change;
    },

    /** `LEADER PREFERENCE 'region=eu', 'node=2'` or `LEADER PREFERENCE DEFAULT` */
    leaderPreference: (position: number): AlterTableAction => {
      $.CONSUME(K.leader);
      const word = $.CONSUME(T.Identifier);
      if (!$.RECORDING_PHASE && valueOf(word) !== 'preference') throw $.syntaxErrorAt(word);
      const places: string[] = [];
      $.OR([
        { ALT: () => $.CONSUME(K.default) },
        {
          ALT: () => {
            places.push(valueOf($.CONSUME(T.StringLiteral)));
            $.MANY({
              // A comma can also start the next action, so continue only if a string follows it.
              GATE: () => $.LA(2).tokenType === T.StringLiteral,
              DEF: () => {
                $.CONSUME(T.Comma);
                places.push(valueOf($.CONSUME1(T.StringLiteral)));
              },
            });
          },
        },
      ]);
      return { kind: 'leader preference', places, position };
    },

    /** `AT VALUES (1, 2), (3, 4)` */
    splitPoints: (): Expr[][] => {
      $.CONSUME(K.at);
      $.CONSUME(K.values);
      return $.SUBRULE(queryRules.rowList);
    },

    refusedAction: (position: number): AlterTableAction => {
      const token = $.OR([
        { ALT: () => $.CONSUME(K.disable) },
        { ALT: () => $.CONSUME(K.enable) },
        { ALT: () => $.CONSUME(K.force) },
        { ALT: () => $.CONSUME(K.no) },
      ]);
      const second = $.OPTION(() => valueOf($.CONSUME(T.ColumnLabel)));
      $.SUBRULE(unsupportedRules.skipRest);
      const what = `${valueOf(token)} ${second ?? ''}`.trim().toUpperCase();
      return { kind: 'unsupported action', what, position };
    },

    addAction: (position: number): AlterTableAction => {
      $.CONSUME(K.add);
      return $.OR<AlterTableAction>([
        {
          GATE: () => isConstraintNext($),
          ALT: () => {
            const constraint = $.SUBRULE(tableRules.tableConstraint);
            return constraint.kind === 'not null'
              ? {
                  kind: 'set not null',
                  column: constraint.column,
                  notNull: true,
                  constraint,
                  position,
                }
              : { kind: 'add constraint', constraint, position };
          },
        },
        {
          ALT: () => {
            $.OPTION(() => $.CONSUME(K.column));
            const ifNotExists = $.SUBRULE(optionRules.ifNotExists);
            const column = $.SUBRULE(tableRules.columnDefinition);
            return { kind: 'add column', ifNotExists, column, position };
          },
        },
      ]);
    },

    dropAction: (position: number): AlterTableAction => {
      $.CONSUME(K.drop);
      return $.OR<AlterTableAction>([
        {
          ALT: () => {
            $.CONSUME(K.constraint);
            const ifExists = $.SUBRULE(optionRules.ifExists);
            const name = $.SUBRULE(nameRules.identifier);
            const cascade = $.SUBRULE(optionRules.dropBehavior);
            return { kind: 'drop constraint', ifExists, name, cascade, position };
          },
        },
        {
          ALT: () => {
            $.OPTION(() => $.CONSUME(K.column));
            const ifExists = $.SUBRULE1(optionRules.ifExists);
            const column = $.SUBRULE1(nameRules.identifier);
            const cascade = $.SUBRULE1(optionRules.dropBehavior);
            return { kind: 'drop column', ifExists, column, cascade, position };
          },
        },
      ]);
    },

    alterColumn: (position: number): AlterTableAction => {
      $.CONSUME(K.alter);
      const constraint = $.OPTION1(() => {
        $.CONSUME(K.constraint);
        const name = $.SUBRULE1(nameRules.identifier);
        const given = $.SUBRULE(attributeRules.attributes);
        const { deferrable = false, initiallyDeferred = false, enforced } = given;
        const setsTiming =
          enforced === undefined || (given.deferrable ?? given.initiallyDeferred) !== undefined;
        const timing = { setsTiming, deferrable, initiallyDeferred };
        return { kind: 'alter constraint', name, ...timing, enforced, position } as const;
      });
      if (constraint !== undefined && !$.RECORDING_PHASE) return constraint;
      $.OPTION(() => $.CONSUME(K.column));
      const numbered = $.OPTION2(() => {
        const number = Number(valueOf($.CONSUME(T.IntegerLiteral)));
        $.CONSUME1(K.set);
        const target = $.SUBRULE(tuningRules.statisticsTarget);
        return tuningOf(number, { kind: 'set statistics', target }, position);
      });
      if (numbered !== undefined && !$.RECORDING_PHASE) return numbered;
      const column = $.SUBRULE(nameRules.identifier);
      return $.OR<AlterTableAction>([
        {
          ALT: () => {
            $.CONSUME(K.drop);
            return $.SUBRULE(rules.dropFromColumn, { ARGS: [column, position] });
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.set);
            return $.SUBRULE(rules.setOnColumn, { ARGS: [column, position] });
          },
        },
        { ALT: () => $.SUBRULE(rules.columnType, { ARGS: [column, position] }) },
        {
          ALT: () => {
            $.CONSUME(K.add);
            const identity = $.SUBRULE(tableRules.generatedConstraint, {
              ARGS: [undefined, position],
            });
            if (!$.RECORDING_PHASE && identity.kind !== 'identity') {
              throw $.errorAt(identity.position, 'syntax error');
            }
            return { kind: 'add identity', column, identity, position } as AlterTableAction;
          },
        },
        {
          ALT: () => {
            const option = $.SUBRULE(optionRules.sequenceOption);
            if (!$.RECORDING_PHASE && option.name !== 'restart') {
              throw $.errorAt(option.position, 'syntax error');
            }
            const first = { always: undefined, options: [option] };
            const change = $.SUBRULE(rules.identityChanges, { ARGS: [first] });
            return { kind: 'set identity', column, ...change, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.reset);
            const parameters = $.SUBRULE(optionRules.storageParameters);
            return tuningOf(column.name, { kind: 'reset', parameters }, position);
          },
        },
      ]);
    },

    dropFromColumn: (column: Identifier, position: number): AlterTableAction =>
      $.OR<AlterTableAction>([
        {
          ALT: () => {
            $.CONSUME(K.default);
            return { kind: 'set default', column, expr: undefined, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.not);
            $.CONSUME(K.null);
            return { kind: 'set not null', column, notNull: false, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.identity);
            const ifExists = $.SUBRULE(optionRules.ifExists);
            return { kind: 'drop identity', column, ifExists, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.expression);
            const ifExists = $.SUBRULE1(optionRules.ifExists);
            return { kind: 'drop expression', column, ifExists, position };
          },
        },
      ]),

    setOnColumn: (column: Identifier, position: number): AlterTableAction =>
      $.OR<AlterTableAction>([
        {
          ALT: () => {
            $.CONSUME(K.default);
            return { kind: 'set default', column, expr: $.SUBRULE(expressionRules.expr), position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.not);
            $.CONSUME(K.null);
            return { kind: 'set not null', column, notNull: true, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.expression);
            $.CONSUME(K.as);
            $.CONSUME(T.LeftParen);
            const expr = $.SUBRULE1(expressionRules.expr);
            $.CONSUME(T.RightParen);
            return { kind: 'set expression', column, expr, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.data);
            return $.SUBRULE(rules.columnType, { ARGS: [column, position] });
          },
        },
        {
          ALT: () => {
            const first = $.SUBRULE(rules.identityChange);
            const change = $.SUBRULE(rules.identityChanges, { ARGS: [first] });
            return { kind: 'set identity', column, ...change, position };
          },
        },
        {
          ALT: () => {
            const change = $.SUBRULE(tuningRules.columnSetting);
            return tuningOf($.RECORDING_PHASE ? '' : column.name, change, position);
          },
        },
      ]),

    /** `GENERATED ALWAYS`, or an option of the column's sequence. */
    identityChange: (): IdentityChange =>
      $.OR<IdentityChange>([
        {
          ALT: () => {
            $.CONSUME(K.generated);
            return { always: $.SUBRULE(tableRules.identityKind), options: [] };
          },
        },
        { ALT: () => ({ always: undefined, options: [$.SUBRULE(optionRules.sequenceOption)] }) },
      ]),

    /** Parses the identity changes that follow `first`, as in `SET ... SET ... RESTART`. */
    identityChanges: (
      first: IdentityChange = { always: undefined, options: [] },
    ): IdentityChange => {
      let { always } = first;
      const options = $.RECORDING_PHASE ? [] : [...first.options];
      $.MANY(() => {
        $.OR([
          {
            ALT: () => {
              $.CONSUME(K.set);
              const next = $.SUBRULE(rules.identityChange);
              if ($.RECORDING_PHASE) return;
              always = next.always ?? always;
              options.push(...next.options);
            },
          },
          { ALT: () => void options.push($.SUBRULE(optionRules.sequenceOption)) },
        ]);
      });
      return { always, options };
    },

    columnType: (column: Identifier, position: number): AlterTableAction => {
      $.CONSUME(K.type);
      const type = $.SUBRULE(typeNameRules.typeName);
      const collation = $.OPTION(() => {
        const { startOffset } = $.CONSUME(K.collate);
        return { ...$.SUBRULE(nameRules.qualifiedName), position: startOffset };
      });
      const using = $.OPTION1(() => {
        $.CONSUME(K.using);
        return $.SUBRULE(expressionRules.expr);
      });
      return { kind: 'set type', column, type, collation, using, position };
    },

    renameAction: (position: number): AlterTableAction => {
      $.CONSUME(K.rename);
      return $.OR<AlterTableAction>([
        {
          ALT: () => {
            $.CONSUME(K.to);
            return { kind: 'rename table', name: $.SUBRULE(nameRules.identifier), position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.constraint);
            const from = $.SUBRULE1(nameRules.identifier);
            $.CONSUME1(K.to);
            const to = $.SUBRULE2(nameRules.identifier);
            return { kind: 'rename constraint', from, to, position };
          },
        },
        {
          ALT: () => {
            $.OPTION(() => $.CONSUME(K.column));
            const from = $.SUBRULE3(nameRules.identifier);
            $.CONSUME2(K.to);
            const to = $.SUBRULE4(nameRules.identifier);
            return { kind: 'rename column', from, to, position };
          },
        },
      ]);
    },

    setAction: (position: number): AlterTableAction => {
      $.CONSUME(K.set);
      return $.OR<AlterTableAction>([
        {
          ALT: () => {
            const parameters: StorageParameter[] = $.SUBRULE(optionRules.storageParameters);
            return { kind: 'set storage', parameters, reset: false, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.schema);
            return { kind: 'set schema', name: $.SUBRULE(nameRules.identifier), position };
          },
        },
        { ALT: () => ({ kind: 'tuning', tuning: $.SUBRULE(tuningRules.tableSetting), position }) },
      ]);
    },
  });

  dispatch.addAlter(rules.alterTable);
  return rules;
}

function tuningOf(
  column: string | number,
  change: ColumnTuningChange,
  position: number,
): AlterTableAction {
  return { kind: 'tuning', tuning: { kind: 'of column', column, change }, position };
}
