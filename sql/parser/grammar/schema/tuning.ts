/** The grammar of table storage settings: SET, CLUSTER ON and REPLICA IDENTITY in ALTER TABLE. */
import type { ColumnTuningChange, ReplicaIdentity, Tuning } from '../../ast/ast-maintenance.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from './options.ts';
import { tableGrammar } from './table.ts';

export function tuningGrammar($: Parser) {
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const tableRules = $.use(tableGrammar);

  const rules = $.rules({
    /** Parses a storage setting after `ALTER TABLE ... SET`. */
    tableSetting: (): Tuning =>
      $.OR<Tuning>([
        { ALT: () => ($.CONSUME(K.logged), { kind: 'set logged' }) },
        { ALT: () => ($.CONSUME(K.unlogged), { kind: 'set unlogged' }) },
        {
          ALT: () => {
            $.CONSUME(K.access);
            $.CONSUME(K.method);
            const name = $.OR2([
              { ALT: () => ($.CONSUME(K.default), 'heap') },
              { ALT: () => $.SUBRULE(nameRules.identifier).name },
            ]);
            return { kind: 'set access method', name };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.tablespace);
            return { kind: 'set tablespace', name: $.SUBRULE1(nameRules.identifier).name };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.without);
            return $.OR1<Tuning>([
              { ALT: () => ($.CONSUME(K.oids), { kind: 'set without oids' }) },
              { ALT: () => ($.CONSUME(K.cluster), { kind: 'set without cluster' }) },
            ]);
          },
        },
      ]),

    /** CLUSTER ON and REPLICA IDENTITY. */
    indexRole: (): Tuning =>
      $.OR<Tuning>([
        {
          ALT: () => {
            $.CONSUME(K.cluster);
            $.CONSUME(K.on);
            return { kind: 'cluster on', name: $.SUBRULE(nameRules.identifier).name };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.replica);
            $.CONSUME(K.identity);
            const identity = $.OR1<ReplicaIdentity>([
              { ALT: () => ($.CONSUME(K.default), 'default') },
              { ALT: () => ($.CONSUME(K.full), 'full') },
              { ALT: () => ($.CONSUME(K.nothing), 'nothing') },
              {
                ALT: () => {
                  $.CONSUME(K.using);
                  $.CONSUME(K.index);
                  return { index: $.SUBRULE1(nameRules.identifier).name };
                },
              },
            ]);
            return { kind: 'replica identity', identity };
          },
        },
      ]),

    /** Parses a storage setting after `ALTER COLUMN ... SET`. */
    columnSetting: (): ColumnTuningChange =>
      $.OR<ColumnTuningChange>([
        { ALT: () => ({ kind: 'set statistics', target: $.SUBRULE(rules.statisticsTarget) }) },
        { ALT: () => ({ kind: 'set compression', name: $.SUBRULE(tableRules.compression) }) },
        { ALT: () => ({ kind: 'set', parameters: $.SUBRULE(optionRules.storageParameters) }) },
        { ALT: () => ({ kind: 'set storage', name: $.SUBRULE(tableRules.columnStorage) }) },
      ]),

    statisticsTarget: (): number => {
      $.CONSUME(K.statistics);
      if ($.OPTION1(() => $.CONSUME(K.default)) !== undefined && !$.RECORDING_PHASE) return -1;
      const sign = $.OPTION(() => $.CONSUME(T.Minus)) === undefined ? 1 : -1;
      return sign * Number(valueOf($.CONSUME(T.IntegerLiteral)));
    },
  });
  return rules;
}
