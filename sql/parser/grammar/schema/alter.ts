/**
 * The grammar of ALTER: the entry rule, and the actions on tables, indexes and sequences. Unsupported PostgreSQL object
 * types are recognized and rejected.
 */
import type { Expr, Identifier, QualifiedName } from '../../ast/ast.ts';
import type {
  AlterSequence,
  AlterTable,
  AlterTableAction,
  StorageParameter,
} from '../../ast/ast-schema.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import { ClusterGrammar } from './cluster.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import type { ColumnTuningChange } from '../../ast/ast-maintenance.ts';
import type { SwitchTriggers, TriggerFiring } from '../../ast/ast-routine.ts';

type RowSecurityChange = Extract<AlterTableAction, { kind: 'row security' }>['change'];
type IdentityChange = Pick<
  Extract<AlterTableAction, { kind: 'set identity' }>,
  'always' | 'options'
>;

export abstract class AlterGrammar extends ClusterGrammar {
  protected readonly alter: Rule<Statement> = this.RULE('alter', (): Statement => {
    const position = this.CONSUME(K.alter).startOffset;
    return this.OR<Statement>([
      { ALT: () => this.SUBRULE(this.alterTable, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.alterIndex, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.alterRange, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.alterCluster, { ARGS: [position] }) },
      {
        GATE: () => this.isNodeNext(),
        ALT: () => this.SUBRULE(this.alterNode, { ARGS: [position] }),
        IGNORE_AMBIGUITIES: true,
      },
      { ALT: () => this.SUBRULE(this.alterSequence, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.alterType, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.alterDomain, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.alterPolicy, { ARGS: [position] }) },
      {
        ALT: () => {
          this.CONSUME(K.schema);
          const { name } = this.SUBRULE(this.identifier);
          return this.OR2<Statement>([
            {
              ALT: () => {
                this.CONSUME(K.rename);
                this.CONSUME(K.to);
                const { name: to } = this.SUBRULE1(this.identifier);
                return { kind: 'rename schema', name, to, position };
              },
            },
            {
              ALT: () => {
                this.CONSUME(K.owner);
                this.CONSUME1(K.to);
                const owner = this.SUBRULE(this.roleName);
                return { kind: 'alter schema', name, owner, position };
              },
            },
          ]);
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.extension);
          this.SUBRULE(this.skipRest);
          return { kind: 'unsupported', phrase: 'ALTER EXTENSION', position };
        },
      },
      { ALT: () => this.SUBRULE(this.alterStatistics, { ARGS: [position] }) },
      {
        GATE: () => this.isSearchObjectNext(),
        ALT: () => this.SUBRULE(this.alterSearchObject, { ARGS: [position] }),
        IGNORE_AMBIGUITIES: true,
      },
      { ALT: () => this.SUBRULE(this.alterCollation, { ARGS: [position] }) },
      { ALT: () => this.SUBRULE(this.refusedObject, { ARGS: ['ALTER', position] }) },
    ]);
  });

  protected readonly alterTable: Rule<Statement, [position: number]> = this.RULE(
    'alterTable',
    (position: number): Statement => {
      const objectType = this.OR<AlterTable['objectType']>([
        { ALT: () => (this.CONSUME(K.table), 'table') },
        { ALT: () => (this.CONSUME(K.view), 'view') },
        {
          ALT: () => {
            this.CONSUME(K.materialized);
            this.CONSUME1(K.view);
            return 'materialized view';
          },
        },
      ]);
      const ifExists = this.SUBRULE(this.ifExists);
      const only = this.OPTION(() => this.CONSUME(K.only)) !== undefined;
      const table = this.SUBRULE(this.qualifiedName);
      this.OPTION1(() => this.CONSUME(T.Star));
      const actions: AlterTableAction[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: T.Comma,
        DEF: () => {
          actions.push(this.SUBRULE(this.alterAction));
        },
      });
      return { kind: 'alter table', objectType, table, ifExists, only, actions, position };
    },
  );

  protected readonly alterAction: Rule<AlterTableAction> = this.RULE(
    'alterAction',
    (): AlterTableAction => {
      const position = this.here();
      return this.OR<AlterTableAction>([
        { ALT: () => this.SUBRULE(this.addAction, { ARGS: [position] }) },
        { ALT: () => this.SUBRULE(this.dropAction, { ARGS: [position] }) },
        { ALT: () => this.SUBRULE(this.alterColumn, { ARGS: [position] }) },
        { ALT: () => this.SUBRULE(this.renameAction, { ARGS: [position] }) },
        { ALT: () => this.SUBRULE(this.setAction, { ARGS: [position] }) },
        { ALT: () => ({ kind: 'tuning', tuning: this.SUBRULE(this.indexRole), position }) },
        {
          ALT: () => {
            this.CONSUME(K.reset);
            const parameters = this.SUBRULE(this.storageParameters);
            return { kind: 'set storage', parameters, reset: true, position };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.validate);
            this.CONSUME(K.constraint);
            const name = this.SUBRULE(this.identifier);
            return { kind: 'validate constraint', name, position };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.owner);
            this.CONSUME(K.to);
            return { kind: 'owner to', name: this.SUBRULE(this.roleName), position };
          },
        },
        { ALT: () => this.SUBRULE(this.leaderPreference, { ARGS: [position] }) },
        {
          // SPLIT is matched by its text and is not a keyword, so it remains a valid identifier elsewhere.
          GATE: () => this.LA(1).image.toLowerCase() === 'split' && this.isSecond(K.at),
          ALT: () => {
            this.CONSUME(T.Identifier);
            return { kind: 'split at', rows: this.SUBRULE(this.splitPoints), position };
          },
        },
        {
          GATE: () => this.isSecond(K.row) || this.isSecond(K.force),
          ALT: () => {
            const change = this.SUBRULE(this.rowSecurityChange);
            return { kind: 'row security', change, position };
          },
        },
        {
          GATE: () => this.isSecond(K.trigger) || this.LA(3).tokenType === K.trigger,
          ALT: () => this.SUBRULE(this.switchTriggers),
        },
        { GATE: () => this.isInheritanceActionNext(), ALT: () => this.SUBRULE(this.familyAction) },
        { ALT: () => ({ kind: 'of type', type: this.SUBRULE(this.typeOfTable), position }) },
        { ALT: () => this.SUBRULE(this.refusedAction, { ARGS: [position] }) },
      ]);
    },
  );

  protected readonly switchTriggers: Rule<SwitchTriggers> = this.RULE(
    'switchTriggers',
    (): SwitchTriggers => {
      const position = this.here();
      const firing = this.OR<TriggerFiring>([
        { ALT: () => (this.CONSUME(K.disable), 'never') },
        {
          ALT: () => {
            this.CONSUME(K.enable);
            return this.OR1<TriggerFiring>([
              { ALT: () => (this.CONSUME(K.replica), 'replica') },
              { ALT: () => (this.CONSUME(K.always), 'always') },
              { ALT: () => 'origin' },
            ]);
          },
        },
      ]);
      this.CONSUME(K.trigger);
      const which = this.OR2<Pick<SwitchTriggers, 'name' | 'includesKeys'>>([
        { ALT: () => (this.CONSUME(K.all), { name: undefined, includesKeys: true }) },
        { ALT: () => (this.CONSUME(K.user), { name: undefined, includesKeys: false }) },
        { ALT: () => ({ name: this.SUBRULE(this.identifier).name, includesKeys: false }) },
      ]);
      return {
        kind: 'switch triggers',
        name: which.name,
        includesKeys: which.includesKeys,
        firing,
        position,
      };
    },
  );

  protected readonly rowSecurityChange: Rule<RowSecurityChange> = this.RULE(
    'rowSecurityChange',
    (): RowSecurityChange => {
      const change = this.OR<RowSecurityChange>([
        { ALT: () => (this.CONSUME(K.enable), 'enable') },
        { ALT: () => (this.CONSUME(K.disable), 'disable') },
        { ALT: () => (this.CONSUME(K.force), 'force') },
        {
          ALT: () => {
            this.CONSUME(K.no);
            this.CONSUME1(K.force);
            return 'no force';
          },
        },
      ]);
      this.CONSUME(K.row);
      this.CONSUME(K.level);
      this.CONSUME(K.security);
      return change;
    },
  );

  protected readonly alterSequence: Rule<Statement, [position: number]> = this.RULE(
    'alterSequence',
    (position: number): Statement => {
      this.CONSUME(K.sequence);
      const ifExists = this.SUBRULE(this.ifExists);
      const name = this.SUBRULE(this.qualifiedName);
      const change = this.OPTION(() => this.SUBRULE(this.sequenceMove));
      const { type, options } = this.SUBRULE(this.typedSequenceOptions);
      if (!this.RECORDING_PHASE) {
        const hasOptions = type !== undefined || options.length > 0;
        if (hasOptions === (change !== undefined)) throw this.syntaxErrorAt(this.LA(1));
      }
      return { kind: 'alter sequence', name, ifExists, type, options, change, position };
    },
  );

  protected readonly sequenceMove: Rule<NonNullable<AlterSequence['change']>> = this.RULE(
    'sequenceMove',
    (): NonNullable<AlterSequence['change']> => {
      const position = this.here();
      const kind = this.OR<NonNullable<AlterSequence['change']>['kind']>([
        {
          ALT: () => {
            this.CONSUME(K.rename);
            this.CONSUME(K.to);
            return 'rename table';
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.set);
            this.CONSUME(K.schema);
            return 'set schema';
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.owner);
            this.CONSUME1(K.to);
            return 'owner to';
          },
        },
      ]);
      const name = this.OR1([
        {
          GATE: () => kind === 'owner to',
          ALT: () => this.SUBRULE(this.roleName),
        },
        { ALT: () => this.SUBRULE(this.identifier) },
      ]);
      return { kind, name, position };
    },
  );

  /** `LEADER PREFERENCE 'region=eu', 'node=2'` or `LEADER PREFERENCE DEFAULT` */
  protected readonly leaderPreference: Rule<AlterTableAction, [position: number]> = this.RULE(
    'leaderPreference',
    (position: number): AlterTableAction => {
      this.CONSUME(K.leader);
      const word = this.CONSUME(T.Identifier);
      if (!this.RECORDING_PHASE && valueOf(word) !== 'preference') throw this.syntaxErrorAt(word);
      const places: string[] = [];
      this.OR([
        { ALT: () => this.CONSUME(K.default) },
        {
          ALT: () => {
            places.push(valueOf(this.CONSUME(T.StringLiteral)));
            this.MANY({
              // A comma can also start the next action, so continue only if a string follows it.
              GATE: () => this.LA(2).tokenType === T.StringLiteral,
              DEF: () => {
                this.CONSUME(T.Comma);
                places.push(valueOf(this.CONSUME1(T.StringLiteral)));
              },
            });
          },
        },
      ]);
      return { kind: 'leader preference', places, position };
    },
  );

  /** `AT VALUES (1, 2), (3, 4)` */
  protected readonly splitPoints: Rule<Expr[][]> = this.RULE('splitPoints', (): Expr[][] => {
    this.CONSUME(K.at);
    this.CONSUME(K.values);
    return this.SUBRULE(this.rowList);
  });

  protected readonly refusedAction: Rule<AlterTableAction, [position: number]> = this.RULE(
    'refusedAction',
    (position: number): AlterTableAction => {
      const token = this.OR([
        { ALT: () => this.CONSUME(K.disable) },
        { ALT: () => this.CONSUME(K.enable) },
        { ALT: () => this.CONSUME(K.force) },
        { ALT: () => this.CONSUME(K.no) },
      ]);
      const second = this.OPTION(() => valueOf(this.CONSUME(T.ColumnLabel)));
      this.SUBRULE(this.skipRest);
      const what = `${valueOf(token)} ${second ?? ''}`.trim().toUpperCase();
      return { kind: 'unsupported action', what, position };
    },
  );

  protected readonly addAction: Rule<AlterTableAction, [position: number]> = this.RULE(
    'addAction',
    (position: number): AlterTableAction => {
      this.CONSUME(K.add);
      return this.OR<AlterTableAction>([
        {
          GATE: () => this.isConstraintNext(),
          ALT: () => {
            const constraint = this.SUBRULE(this.tableConstraint);
            return { kind: 'add constraint', constraint, position };
          },
        },
        {
          ALT: () => {
            this.OPTION(() => this.CONSUME(K.column));
            const ifNotExists = this.SUBRULE(this.ifNotExists);
            const column = this.SUBRULE(this.columnDefinition);
            return { kind: 'add column', ifNotExists, column, position };
          },
        },
      ]);
    },
  );

  protected readonly dropAction: Rule<AlterTableAction, [position: number]> = this.RULE(
    'dropAction',
    (position: number): AlterTableAction => {
      this.CONSUME(K.drop);
      return this.OR<AlterTableAction>([
        {
          ALT: () => {
            this.CONSUME(K.constraint);
            const ifExists = this.SUBRULE(this.ifExists);
            const name = this.SUBRULE(this.identifier);
            const cascade = this.SUBRULE(this.dropBehavior);
            return { kind: 'drop constraint', ifExists, name, cascade, position };
          },
        },
        {
          ALT: () => {
            this.OPTION(() => this.CONSUME(K.column));
            const ifExists = this.SUBRULE1(this.ifExists);
            const column = this.SUBRULE1(this.identifier);
            const cascade = this.SUBRULE1(this.dropBehavior);
            return { kind: 'drop column', ifExists, column, cascade, position };
          },
        },
      ]);
    },
  );

  protected readonly alterColumn: Rule<AlterTableAction, [position: number]> = this.RULE(
    'alterColumn',
    (position: number): AlterTableAction => {
      this.CONSUME(K.alter);
      const constraint = this.OPTION1(() => {
        this.CONSUME(K.constraint);
        const name = this.SUBRULE1(this.identifier);
        const { deferrable, initiallyDeferred } = this.SUBRULE(this.attributes);
        return { kind: 'alter constraint', name, deferrable, initiallyDeferred, position } as const;
      });
      if (constraint !== undefined && !this.RECORDING_PHASE) return constraint;
      this.OPTION(() => this.CONSUME(K.column));
      const numbered = this.OPTION2(() => {
        const number = Number(valueOf(this.CONSUME(T.IntegerLiteral)));
        this.CONSUME1(K.set);
        const target = this.SUBRULE(this.statisticsTarget);
        return tuningOf(number, { kind: 'set statistics', target }, position);
      });
      if (numbered !== undefined && !this.RECORDING_PHASE) return numbered;
      const column = this.SUBRULE(this.identifier);
      return this.OR<AlterTableAction>([
        {
          ALT: () => {
            this.CONSUME(K.drop);
            return this.SUBRULE(this.dropFromColumn, { ARGS: [column, position] });
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.set);
            return this.SUBRULE(this.setOnColumn, { ARGS: [column, position] });
          },
        },
        { ALT: () => this.SUBRULE(this.columnType, { ARGS: [column, position] }) },
        {
          ALT: () => {
            this.CONSUME(K.add);
            const identity = this.SUBRULE(this.generatedConstraint, {
              ARGS: [undefined, position],
            });
            if (!this.RECORDING_PHASE && identity.kind !== 'identity') {
              throw this.errorAt(identity.position, 'syntax error');
            }
            return { kind: 'add identity', column, identity, position } as AlterTableAction;
          },
        },
        {
          ALT: () => {
            const option = this.SUBRULE(this.sequenceOption);
            if (!this.RECORDING_PHASE && option.name !== 'restart') {
              throw this.errorAt(option.position, 'syntax error');
            }
            const first = { always: undefined, options: [option] };
            const change = this.SUBRULE(this.identityChanges, { ARGS: [first] });
            return { kind: 'set identity', column, ...change, position };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.reset);
            const parameters = this.SUBRULE(this.storageParameters);
            return tuningOf(column.name, { kind: 'reset', parameters }, position);
          },
        },
      ]);
    },
  );

  protected readonly dropFromColumn: Rule<
    AlterTableAction,
    [column: Identifier, position: number]
  > = this.RULE('dropFromColumn', (column: Identifier, position: number): AlterTableAction =>
    this.OR<AlterTableAction>([
      {
        ALT: () => {
          this.CONSUME(K.default);
          return { kind: 'set default', column, expr: undefined, position };
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.not);
          this.CONSUME(K.null);
          return { kind: 'set not null', column, notNull: false, position };
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.identity);
          const ifExists = this.SUBRULE(this.ifExists);
          return { kind: 'drop identity', column, ifExists, position };
        },
      },
      {
        ALT: () => {
          this.CONSUME(K.expression);
          const ifExists = this.SUBRULE1(this.ifExists);
          return { kind: 'drop expression', column, ifExists, position };
        },
      },
    ]),
  );

  protected readonly setOnColumn: Rule<AlterTableAction, [column: Identifier, position: number]> =
    this.RULE('setOnColumn', (column: Identifier, position: number): AlterTableAction =>
      this.OR<AlterTableAction>([
        {
          ALT: () => {
            this.CONSUME(K.default);
            return { kind: 'set default', column, expr: this.SUBRULE(this.expr), position };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.not);
            this.CONSUME(K.null);
            return { kind: 'set not null', column, notNull: true, position };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.data);
            return this.SUBRULE(this.columnType, { ARGS: [column, position] });
          },
        },
        {
          ALT: () => {
            const first = this.SUBRULE(this.identityChange);
            const change = this.SUBRULE(this.identityChanges, { ARGS: [first] });
            return { kind: 'set identity', column, ...change, position };
          },
        },
        {
          ALT: () => {
            const change = this.SUBRULE(this.columnSetting);
            return tuningOf(this.RECORDING_PHASE ? '' : column.name, change, position);
          },
        },
      ]),
    );

  /** `GENERATED ALWAYS`, or an option of the column's sequence. */
  protected readonly identityChange: Rule<IdentityChange> = this.RULE(
    'identityChange',
    (): IdentityChange =>
      this.OR<IdentityChange>([
        {
          ALT: () => {
            this.CONSUME(K.generated);
            return { always: this.SUBRULE(this.identityKind), options: [] };
          },
        },
        { ALT: () => ({ always: undefined, options: [this.SUBRULE(this.sequenceOption)] }) },
      ]),
  );

  /** Parses the identity changes that follow `first`, as in `SET ... SET ... RESTART`. */
  protected readonly identityChanges: Rule<IdentityChange, [first: IdentityChange]> = this.RULE(
    'identityChanges',
    (first: IdentityChange = { always: undefined, options: [] }): IdentityChange => {
      let { always } = first;
      const options = this.RECORDING_PHASE ? [] : [...first.options];
      this.MANY(() => {
        this.OR([
          {
            ALT: () => {
              this.CONSUME(K.set);
              const next = this.SUBRULE(this.identityChange);
              if (this.RECORDING_PHASE) return;
              always = next.always ?? always;
              options.push(...next.options);
            },
          },
          { ALT: () => void options.push(this.SUBRULE(this.sequenceOption)) },
        ]);
      });
      return { always, options };
    },
  );

  protected readonly columnType: Rule<AlterTableAction, [column: Identifier, position: number]> =
    this.RULE('columnType', (column: Identifier, position: number): AlterTableAction => {
      this.CONSUME(K.type);
      const type = this.SUBRULE(this.typeName);
      const collation = this.OPTION(() => {
        const { startOffset } = this.CONSUME(K.collate);
        return { ...this.SUBRULE(this.qualifiedName), position: startOffset };
      });
      const using = this.OPTION1(() => {
        this.CONSUME(K.using);
        return this.SUBRULE(this.expr);
      });
      return { kind: 'set type', column, type, collation, using, position };
    });

  protected readonly renameAction: Rule<AlterTableAction, [position: number]> = this.RULE(
    'renameAction',
    (position: number): AlterTableAction => {
      this.CONSUME(K.rename);
      return this.OR<AlterTableAction>([
        {
          ALT: () => {
            this.CONSUME(K.to);
            return { kind: 'rename table', name: this.SUBRULE(this.identifier), position };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.constraint);
            const from = this.SUBRULE1(this.identifier);
            this.CONSUME1(K.to);
            const to = this.SUBRULE2(this.identifier);
            return { kind: 'rename constraint', from, to, position };
          },
        },
        {
          ALT: () => {
            this.OPTION(() => this.CONSUME(K.column));
            const from = this.SUBRULE3(this.identifier);
            this.CONSUME2(K.to);
            const to = this.SUBRULE4(this.identifier);
            return { kind: 'rename column', from, to, position };
          },
        },
      ]);
    },
  );

  protected readonly setAction: Rule<AlterTableAction, [position: number]> = this.RULE(
    'setAction',
    (position: number): AlterTableAction => {
      this.CONSUME(K.set);
      return this.OR<AlterTableAction>([
        {
          ALT: () => {
            const parameters: StorageParameter[] = this.SUBRULE(this.storageParameters);
            return { kind: 'set storage', parameters, reset: false, position };
          },
        },
        {
          ALT: () => {
            this.CONSUME(K.schema);
            return { kind: 'set schema', name: this.SUBRULE(this.identifier), position };
          },
        },
        { ALT: () => ({ kind: 'tuning', tuning: this.SUBRULE(this.tableSetting), position }) },
      ]);
    },
  );

  /** `ALTER INDEX [t@]i SPLIT AT VALUES ...`, or ALTER INDEX with one of the actions of ALTER TABLE. */
  protected readonly alterIndex: Rule<Statement, [position: number]> = this.RULE(
    'alterIndex',
    (position: number): Statement => {
      this.CONSUME(K.index);
      const ifExists = this.SUBRULE(this.ifExists);
      const first = this.SUBRULE(this.qualifiedName);
      let table: QualifiedName | undefined;
      let index = first;
      this.OPTION({
        GATE: () => this.LA(1).image === '@',
        DEF: () => {
          this.CONSUME(T.Operator);
          table = first;
          index = this.SUBRULE1(this.qualifiedName);
        },
      });
      return this.OR<Statement>([
        {
          GATE: () => this.LA(1).image.toLowerCase() === 'split',
          ALT: () => {
            this.CONSUME(T.Identifier);
            const rows = this.SUBRULE(this.splitPoints);
            return { kind: 'alter index split', table, index, rows, position };
          },
        },
        {
          GATE: () => this.isNext(K.attach),
          ALT: () => {
            const actions = [this.SUBRULE(this.familyAction)];
            const parent = { objectType: 'index', table: index, ifExists, only: false } as const;
            return { kind: 'alter table', ...parent, actions, position };
          },
        },
        {
          ALT: () => {
            const actions = [this.SUBRULE(this.alterAction)];
            const altered = { objectType: 'index', table: index, ifExists, only: false } as const;
            return { kind: 'alter table', ...altered, actions, position };
          },
        },
      ]);
    },
  );
}

function tuningOf(
  column: string | number,
  change: ColumnTuningChange,
  position: number,
): AlterTableAction {
  return { kind: 'tuning', tuning: { kind: 'of column', column, change }, position };
}
