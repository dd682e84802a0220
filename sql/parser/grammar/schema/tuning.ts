/**
 * The grammar of table storage settings (SET, CLUSTER ON and REPLICA IDENTITY in ALTER TABLE) and of extended
 * statistics.
 */
import type { Statement } from '../../ast/ast-statement.ts';
import type {
  AlterStatistics,
  ColumnTuningChange,
  ReplicaIdentity,
  Tuning,
} from '../../ast/ast-maintenance.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import { PolicyGrammar } from './policy.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

export abstract class TuningGrammar extends PolicyGrammar {
  /** Parses a storage setting after `ALTER TABLE ... SET`. */
  protected readonly tableSetting: Rule<Tuning> = this.RULE('tableSetting', (): Tuning =>
    this.OR<Tuning>([
      { ALT: () => (this.CONSUME(K.logged), { kind: 'set logged' }) },
      { ALT: () => (this.CONSUME(K.unlogged), { kind: 'set unlogged' }) },
      {
        ALT: () => {
          this.CONSUME(K.access);
          this.CONSUME(K.method);
          return { kind: 'set access method', name: this.SUBRULE(this.identifier).name };
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.tablespace);
          return { kind: 'set tablespace', name: this.SUBRULE1(this.identifier).name };
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.without);
          return this.OR1<Tuning>([
            { ALT: () => (this.CONSUME(K.oids), { kind: 'set without oids' }) },
            { ALT: () => (this.CONSUME(K.cluster), { kind: 'set without cluster' }) },
          ]);
        },
      },
    ]),
  );

  /** CLUSTER ON and REPLICA IDENTITY. */
  protected readonly indexRole: Rule<Tuning> = this.RULE('indexRole', (): Tuning =>
    this.OR<Tuning>([
      {
        ALT: () => {
          this.CONSUME(K.cluster);
          this.CONSUME(K.on);
          return { kind: 'cluster on', name: this.SUBRULE(this.identifier).name };
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.replica);
          this.CONSUME(K.identity);
          const identity = this.OR1<ReplicaIdentity>([
            { ALT: () => (this.CONSUME(K.default), 'default') },
            { ALT: () => (this.CONSUME(K.full), 'full') },
            { ALT: () => (this.CONSUME(K.nothing), 'nothing') },
            {
              ALT: () => {
                this.CONSUME(K.using);
                this.CONSUME(K.index);
                return { index: this.SUBRULE1(this.identifier).name };
              },
            },
          ]);
          return { kind: 'replica identity', identity };
        },
      },
    ]),
  );

  /** Parses a storage setting after `ALTER COLUMN ... SET`. */
  protected readonly columnSetting: Rule<ColumnTuningChange> = this.RULE(
    'columnSetting',
    (): ColumnTuningChange =>
      this.OR<ColumnTuningChange>([
        { ALT: () => ({ kind: 'set statistics', target: this.SUBRULE(this.statisticsTarget) }) },
        { ALT: () => ({ kind: 'set compression', name: this.SUBRULE(this.compression) }) },
        { ALT: () => ({ kind: 'set', parameters: this.SUBRULE(this.storageParameters) }) },
        {
          ALT: () => {
            this.CONSUME(K.storage);
            return { kind: 'set storage', name: this.SUBRULE(this.identifier).name };
          },
        },
      ]),
  );

  protected readonly statisticsTarget: Rule<number> = this.RULE('statisticsTarget', (): number => {
    this.CONSUME(K.statistics);
    const sign = this.OPTION(() => this.CONSUME(T.Minus)) === undefined ? 1 : -1;
    return sign * Number(valueOf(this.CONSUME(T.IntegerLiteral)));
  });

  protected readonly createStatistics: Rule<Statement, [position: number]> = this.RULE(
    'createStatistics',
    (position: number): Statement => {
      this.CONSUME(K.statistics);
      const ifNotExists = this.SUBRULE(this.ifNotExists);
      const name = this.SUBRULE(this.qualifiedName);
      const named = this.OPTION(() => this.SUBRULE(this.parenthesizedNames)) ?? [];
      this.CONSUME(K.on);
      const expressions = this.SUBRULE(this.expressionList);
      this.CONSUME(K.from);
      const table = this.SUBRULE1(this.qualifiedName);
      const kinds = this.list(named).map((each) => each.name);
      return { kind: 'create statistics', name, ifNotExists, kinds, expressions, table, position };
    },
  );

  protected readonly alterStatistics: Rule<Statement, [position: number]> = this.RULE(
    'alterStatistics',
    (position: number): Statement => {
      this.CONSUME(K.statistics);
      const ifExists = this.SUBRULE(this.ifExists);
      const name = this.SUBRULE(this.qualifiedName);
      const change = this.OR<AlterStatistics['change']>([
        {
          GATE: () => this.isSecond(K.statistics),
          ALT: () => {
            this.CONSUME(K.set);
            return { kind: 'set statistics', target: this.SUBRULE(this.statisticsTarget) };
          },
        },
        { ALT: () => this.SUBRULE(this.objectMove) },
      ]);
      return { kind: 'alter statistics', name, ifExists, change, position };
    },
  );
}
