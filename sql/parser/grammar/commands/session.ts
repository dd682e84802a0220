/**
 * Transactions and settings: BEGIN, COMMIT, SAVEPOINT, SET, SHOW, RESET, DISCARD.
 */
import type { SettingValue, Statement, TransactionModes } from '../../ast/ast-statement.ts';
import type { AsOf, QualifiedName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { typeNameGrammar } from '../expressions/type-names.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { fromGrammar } from '../queries/from.ts';
import { optionGrammar } from '../schema/options.ts';
import { unsupportedGrammar } from '../unsupported.ts';

type Isolation = NonNullable<TransactionModes['isolation']>;
interface Modes {
  isolation: TransactionModes['isolation'];
  readOnly: boolean | undefined;
  deferrable: boolean | undefined;
  asOf?: AsOf;
}

export function sessionGrammar($: Parser) {
  const dispatch = $.use(dispatchGrammar);
  const fromRules = $.use(fromGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const typeNameRules = $.use(typeNameGrammar);
  const unsupportedRules = $.use(unsupportedGrammar);

  const rules = $.rules({
    begin: (): Statement => {
      const position = $.here();
      const isStart = $.OR([
        {
          ALT: () => {
            $.CONSUME(K.begin);
            $.SUBRULE(rules.transactionWord);
            return false;
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.start);
            $.CONSUME(K.transaction);
            return true;
          },
        },
      ]);
      const modes = $.SUBRULE(rules.transactionModes);
      return { kind: 'begin', isStart, modes, position };
    },

    /** The optional WORK or TRANSACTION. */
    transactionWord: (): void => {
      $.OPTION(() =>
        $.OR([{ ALT: () => $.CONSUME(K.work) }, { ALT: () => $.CONSUME(K.transaction) }]),
      );
    },

    transactionModes: (): TransactionModes => {
      const modes: Modes = { isolation: undefined, readOnly: undefined, deferrable: undefined };
      $.MANY(() => {
        $.OPTION(() => $.CONSUME(T.Comma));
        $.SUBRULE(rules.transactionMode, { ARGS: [modes] });
      });
      return modes;
    },

    transactionMode: (
      modes: Modes = { isolation: undefined, readOnly: undefined, deferrable: undefined },
    ): void => {
      $.OR([
        {
          ALT: () => {
            $.CONSUME(K.isolation);
            $.CONSUME(K.level);
            modes.isolation = $.SUBRULE(rules.isolationLevel);
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.read);
            modes.readOnly = $.OR1([
              { ALT: () => ($.CONSUME(K.only), true) },
              { ALT: () => ($.CONSUME(K.write), false) },
            ]);
          },
        },
        {
          ALT: () => {
            const negated = $.OPTION(() => $.CONSUME(K.not)) !== undefined;
            $.CONSUME(K.deferrable);
            modes.deferrable = !negated;
          },
        },
        {
          ALT: () => {
            modes.asOf = $.SUBRULE(fromRules.asOfClause);
          },
        },
      ]);
    },

    isolationLevel: (): Isolation =>
      $.OR<Isolation>([
        { ALT: () => ($.CONSUME(K.serializable), 'serializable') },
        {
          ALT: () => {
            $.CONSUME(K.repeatable);
            $.CONSUME(K.read);
            return 'repeatable read';
          },
        },
        {
          ALT: () => {
            $.CONSUME1(K.read);
            return $.OR1<Isolation>([
              { ALT: () => ($.CONSUME(K.committed), 'read committed') },
              { ALT: () => ($.CONSUME(K.uncommitted), 'read uncommitted') },
            ]);
          },
        },
      ]),

    commit: (): Statement => {
      const position = $.here();
      $.OR([{ ALT: () => $.CONSUME(K.commit) }, { ALT: () => $.CONSUME(K.end) }]);
      if ($.isNext(K.prepared)) return $.SUBRULE(rules.preparedTransaction);
      $.SUBRULE(rules.transactionWord);
      return { kind: 'commit', andChain: $.SUBRULE(rules.andChain), position };
    },

    rollback: (): Statement => {
      const position = $.here();
      $.OR([{ ALT: () => $.CONSUME(K.rollback) }, { ALT: () => $.CONSUME(K.abort) }]);
      if ($.isNext(K.prepared)) return $.SUBRULE(rules.preparedTransaction);
      $.SUBRULE(rules.transactionWord);
      const name = $.OPTION(() => {
        $.CONSUME(K.to);
        $.OPTION1({
          GATE: () => T.COLUMN_NAMES.has($.LA(2).tokenType),
          DEF: () => $.CONSUME(K.savepoint),
        });
        return $.SUBRULE(nameRules.identifier).name;
      });
      if (name !== undefined && !$.RECORDING_PHASE) {
        return { kind: 'rollback to savepoint', name, position };
      }
      return { kind: 'rollback', andChain: $.SUBRULE(rules.andChain), position };
    },

    /** Parses COMMIT PREPARED and ROLLBACK PREPARED. Client-driven two-phase commit is not supported. */
    preparedTransaction: (): Statement => {
      const position = $.CONSUME(K.prepared).startOffset;
      $.SUBRULE(unsupportedRules.skipRest);
      return { kind: 'unsupported', phrase: 'PREPARED', position };
    },

    andChain: (): boolean => {
      let andChain = false;
      $.OPTION(() => {
        $.CONSUME(K.and);
        andChain = $.OPTION1(() => $.CONSUME(K.no)) === undefined;
        $.CONSUME(K.chain);
      });
      return andChain;
    },

    savepoint: (): Statement => {
      const position = $.CONSUME(K.savepoint).startOffset;
      return { kind: 'savepoint', name: $.SUBRULE(nameRules.identifier).name, position };
    },

    release: (): Statement => {
      const position = $.CONSUME(K.release).startOffset;
      $.OPTION({
        GATE: () => T.COLUMN_NAMES.has($.LA(2).tokenType),
        DEF: () => $.CONSUME(K.savepoint),
      });
      return { kind: 'release savepoint', name: $.SUBRULE(nameRules.identifier).name, position };
    },

    // -- Settings -------------------------------------------------------------------------------------------------

    set: (): Statement => {
      const position = $.CONSUME(K.set).startOffset;
      let scope: 'session' | 'local' = 'session';
      $.OPTION({
        GATE: () => isScopeNext($),
        DEF: () => {
          scope = $.OR1<'session' | 'local'>([
            { ALT: () => ($.CONSUME(K.session), 'session') },
            { ALT: () => ($.CONSUME(K.local), 'local') },
          ]);
        },
      });
      return $.OR<Statement>([
        {
          GATE: () => $.isNext(K.transaction) && !isAssignmentSecond($),
          ALT: () => {
            $.CONSUME(K.transaction);
            if ($.isNext(K.snapshot))
              return $.SUBRULE(rules.transactionSnapshot, { ARGS: [position] });
            const modes = $.SUBRULE(rules.transactionModes);
            return { kind: 'set transaction', isSessionDefault: false, modes, position };
          },
        },
        {
          GATE: () => $.isNext(K.characteristics) && !isAssignmentSecond($),
          ALT: () => {
            $.CONSUME(K.characteristics);
            $.CONSUME(K.as);
            $.CONSUME1(K.transaction);
            const modes = $.SUBRULE1(rules.transactionModes);
            return { kind: 'set transaction', isSessionDefault: true, modes, position };
          },
        },
        {
          GATE: () => $.isNext(K.constraints) && !isAssignmentSecond($),
          ALT: () => {
            $.CONSUME(K.constraints);
            const names: QualifiedName[] = [];
            $.OR4([
              { ALT: () => $.CONSUME(K.all) },
              {
                ALT: () =>
                  $.AT_LEAST_ONE_SEP({
                    SEP: T.Comma,
                    DEF: () => names.push($.SUBRULE(nameRules.qualifiedName)),
                  }),
              },
            ]);
            const isDeferred = $.OR5([
              { ALT: () => ($.CONSUME(K.deferred), true) },
              { ALT: () => ($.CONSUME(K.immediate), false) },
            ]);
            return { kind: 'set constraints', names, isDeferred, position };
          },
        },
        {
          GATE: () => !isAssignmentSecond($),
          ALT: () => {
            const { name, values } = $.SUBRULE(rules.namedSetting);
            return { kind: 'set', scope, name, values, position };
          },
        },
        {
          ALT: () => {
            const name = $.SUBRULE(rules.settingName);
            $.OR2([{ ALT: () => $.CONSUME(K.to) }, { ALT: () => $.CONSUME(T.Equals) }]);
            const values = $.SUBRULE(rules.settingValues);
            return { kind: 'set', scope, name, values, position };
          },
        },
      ]);
    },

    transactionSnapshot: (position = 0): Statement => {
      $.CONSUME(K.snapshot);
      const snapshot = valueOf($.CONSUME(T.StringLiteral));
      const modes = { isolation: undefined, readOnly: undefined, deferrable: undefined };
      return { kind: 'set transaction', isSessionDefault: false, modes, snapshot, position };
    },

    settingName: (): string => {
      const parts = $.SUBRULE(nameRules.dottedName);
      return $.list(parts).join('.').toLowerCase();
    },

    /** Parses the settings that have special syntax: TIME ZONE, NAMES, ROLE, SCHEMA and SESSION AUTHORIZATION. */
    namedSetting: (): { name: string; values: SettingValue[] } => {
      const name = $.OR([
        {
          IGNORE_AMBIGUITIES: true,
          ALT: () => {
            $.CONSUME(K.time);
            $.CONSUME(K.zone);
            return 'timezone';
          },
        },
        { IGNORE_AMBIGUITIES: true, ALT: () => ($.CONSUME(K.names), 'client_encoding') },
        { IGNORE_AMBIGUITIES: true, ALT: () => ($.CONSUME(K.role), 'role') },
        { IGNORE_AMBIGUITIES: true, ALT: () => ($.CONSUME(K.schema), 'search_path') },
        { ALT: () => ($.CONSUME(K.authorization), 'session_authorization') },
        {
          IGNORE_AMBIGUITIES: true,
          ALT: () => {
            $.CONSUME(K.session);
            $.CONSUME1(K.authorization);
            return 'session_authorization';
          },
        },
        { ALT: () => $.SUBRULE(rules.fromCurrent) },
      ]);
      const values = $.OPTION({
        GATE: () => name !== '',
        DEF: () => $.SUBRULE(rules.settingValues),
      });
      return { name, values: values ?? [] };
    },

    /**
     * Reports the syntax error after the name when SET has no TO or `=`. This includes `SET x FROM CURRENT`, which is
     * accepted only in a routine definition.
     */
    fromCurrent: (): string => {
      $.CONSUME(T.ColumnName);
      $.CONSUME(K.to);
      return '';
    },

    /** Parses a list of values. Returns an empty list for DEFAULT. */
    settingValues: (): SettingValue[] => {
      const values: SettingValue[] = [];
      $.OR([
        { ALT: () => $.CONSUME(K.default) },
        {
          ALT: () => {
            $.AT_LEAST_ONE_SEP({
              SEP: T.Comma,
              DEF: () => {
                values.push($.SUBRULE(rules.settingValue));
              },
            });
          },
        },
      ]);
      return values;
    },

    settingValue: (): SettingValue => {
      const position = $.here();
      return $.OR<SettingValue>([
        {
          ALT: () => {
            const text = valueOf($.CONSUME(T.StringLiteral));
            return { kind: 'string', text, position };
          },
        },
        { ALT: () => ({ kind: 'number', text: $.SUBRULE(optionRules.signedNumber), position }) },
        {
          // SET TIME ZONE INTERVAL '1' HOUR
          GATE: () => $.isNext(K.interval) && $.isSecond(T.StringLiteral),
          ALT: () => {
            $.CONSUME(K.interval);
            const text = valueOf($.CONSUME1(T.StringLiteral));
            const intervalFields = $.OPTION(() => $.SUBRULE(typeNameRules.intervalFields));
            return { kind: 'interval', text, intervalFields, position };
          },
        },
        {
          ALT: () => {
            const token = $.OR1([
              { ALT: () => $.CONSUME(T.NonReservedWord) },
              { ALT: () => $.CONSUME(K.true) },
              { ALT: () => $.CONSUME(K.false) },
              { ALT: () => $.CONSUME(K.on) },
            ]);
            return { kind: 'word', text: valueOf(token), position };
          },
        },
      ]);
    },

    resetVariable: (): Statement => {
      const position = $.CONSUME(K.reset).startOffset;
      const name = $.SUBRULE(rules.shownName);
      return { kind: 'reset', name, position };
    },

    /**
     * Parses the setting name of SHOW or RESET, including special forms such as TIME ZONE. Returns undefined for ALL.
     */
    shownName: (): string | undefined =>
      $.OR<string | undefined>([
        { ALT: () => ($.CONSUME(K.all), undefined) },
        {
          GATE: () => $.isSecond(K.zone),
          ALT: () => {
            $.CONSUME(K.time);
            $.CONSUME(K.zone);
            return 'timezone';
          },
        },
        {
          GATE: () => $.isSecond(K.isolation),
          ALT: () => {
            $.CONSUME(K.transaction);
            $.CONSUME(K.isolation);
            $.CONSUME(K.level);
            return 'transaction_isolation';
          },
        },
        {
          GATE: () => $.isSecond(K.authorization),
          ALT: () => {
            $.CONSUME(K.session);
            $.CONSUME(K.authorization);
            return 'session_authorization';
          },
        },
        { ALT: () => $.SUBRULE(rules.settingName) },
      ]),

    show: (): Statement => {
      const position = $.CONSUME(K.show).startOffset;
      return $.OR<Statement>([
        {
          GATE: () => $.isNext(K.cluster) && $.LA(2).image.toLowerCase() === 'status',
          ALT: () => {
            $.CONSUME(K.cluster);
            $.CONSUME2(T.Identifier);
            return { kind: 'show cluster status', position };
          },
        },
        {
          GATE: () => $.isNext(K.ranges) && $.LA(2).image.toLowerCase() === 'by',
          ALT: () => {
            $.CONSUME(K.ranges);
            $.CONSUME(K.by);
            $.CONSUME(K.table);
            return { kind: 'show ranges by table', position };
          },
        },
        {
          GATE: () => $.isNext(K.ranges),
          ALT: () => $.SUBRULE(rules.showRanges, { ARGS: [position] }),
        },
        {
          // NODES is matched by its text and is not a keyword. No setting has that name.
          GATE: () => $.LA(1).image.toLowerCase() === 'nodes',
          ALT: () => {
            $.CONSUME(T.Identifier);
            return { kind: 'show nodes', position };
          },
        },
        { ALT: () => ({ kind: 'show', name: $.SUBRULE(rules.shownName), position }) },
      ]);
    },

    showRanges: (position: number): Statement => {
      $.CONSUME(K.ranges);
      let isIndex = false as boolean;
      const name = $.OPTION(() => {
        $.CONSUME(K.from);
        isIndex = $.OR([
          { ALT: () => ($.CONSUME(K.table), false) },
          { ALT: () => ($.CONSUME(K.index), true) },
        ]);
        return $.SUBRULE(nameRules.qualifiedName);
      });
      const [table, index] = isIndex ? [undefined, name] : [name, undefined];
      return { kind: 'show ranges', table, index, position };
    },

    discard: (): Statement => {
      const position = $.CONSUME(K.discard).startOffset;
      const what = $.OR<'all' | 'plans' | 'sequences' | 'temp'>([
        { ALT: () => ($.CONSUME(K.all), 'all') },
        { ALT: () => ($.CONSUME(K.plans), 'plans') },
        { ALT: () => ($.CONSUME(K.sequences), 'sequences') },
        { ALT: () => ($.CONSUME(K.temp), 'temp') },
        { ALT: () => ($.CONSUME(K.temporary), 'temp') },
      ]);
      return { kind: 'discard', what, position };
    },
  });

  dispatch.addStatement(rules.begin);
  dispatch.addStatement(rules.commit);
  dispatch.addStatement(rules.rollback);
  dispatch.addStatement(rules.savepoint);
  dispatch.addStatement(rules.release);
  dispatch.addStatement(rules.set);
  dispatch.addStatement(rules.show);
  dispatch.addStatement(rules.resetVariable);
  dispatch.addStatement(rules.discard);
  return rules;
}

/** SESSION or LOCAL is a scope unless it starts the setting's name, as in `SET session.x = 1`. */
function isScopeNext($: Parser): boolean {
  return !isAssignmentSecond($) && $.LA(2).tokenType.name !== 'EOF';
}

function isAssignmentSecond($: Parser): boolean {
  const second = $.LA(2).tokenType;
  return second === T.Equals || second === K.to || second === T.Dot;
}
