/** CREATE, ALTER and DROP TRIGGER. */
import type { Identifier } from '../../ast/ast.ts';
import type { CreateTrigger, TriggerEvent, TriggerTiming } from '../../ast/ast-routine.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import { RoleGrammar } from './roles.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

export abstract class TriggerGrammar extends RoleGrammar {
  protected readonly createTrigger: Rule<Statement, [position: number, orReplace: boolean]> =
    this.RULE('createTrigger', (position: number, orReplace: boolean): Statement => {
      const isConstraint = this.OPTION(() => this.CONSUME(K.constraint)) !== undefined;
      this.CONSUME(K.trigger);
      const { name } = this.SUBRULE(this.identifier);
      if (isConstraint) this.#expectNext(K.after);
      const timing = this.SUBRULE(this.triggerTiming);
      const { events, columns } = this.SUBRULE(this.triggerEvents);
      this.CONSUME(K.on);
      const table = this.SUBRULE(this.qualifiedName);
      const constraint = this.OPTION1({
        GATE: () => isConstraint,
        DEF: () => this.SUBRULE(this.triggerConstraint),
      });
      const transitions = this.OPTION2({
        GATE: () => !isConstraint,
        DEF: () => this.SUBRULE(this.transitionTables),
      });
      if (isConstraint) this.#expectNext(K.for);
      const isForEachRow = this.OPTION3(() => {
        this.CONSUME(K.for);
        this.OPTION4(() => this.CONSUME(K.each));
        if (isConstraint) this.#expectNext(K.row);
        return this.OR([
          { ALT: () => (this.CONSUME(K.row), true) },
          { ALT: () => (this.CONSUME(K.statement), false) },
        ]);
      });
      const when = this.OPTION5(() => {
        this.CONSUME(K.when);
        return this.SUBRULE(this.policyCondition);
      });
      this.CONSUME(K.execute);
      this.OR1([{ ALT: () => this.CONSUME(K.function) }, { ALT: () => this.CONSUME(K.procedure) }]);
      const routine = this.SUBRULE1(this.qualifiedName);
      return {
        kind: 'create trigger',
        orReplace,
        name,
        timing,
        events,
        columns,
        table,
        constraint,
        transitions: transitions ?? [],
        isForEachRow: isForEachRow ?? false,
        when,
        routine,
        args: this.SUBRULE(this.triggerArguments),
        position,
      };
    });

  #expectNext(type: typeof K.after): void {
    if (!this.RECORDING_PHASE && !this.isNext(type)) throw this.syntaxErrorAt(this.LA(1));
  }

  protected readonly triggerTiming: Rule<TriggerTiming> = this.RULE('triggerTiming', () =>
    this.OR<TriggerTiming>([
      { ALT: () => (this.CONSUME(K.before), 'before') },
      { ALT: () => (this.CONSUME(K.after), 'after') },
      { ALT: () => (this.CONSUME(K.instead), this.CONSUME(K.of), 'instead of') },
    ]),
  );

  protected readonly triggerEvents: Rule<Pick<CreateTrigger, 'events' | 'columns'>> = this.RULE(
    'triggerEvents',
    () => {
      const events: TriggerEvent[] = [];
      let columns: readonly Identifier[] = [];
      this.AT_LEAST_ONE_SEP({
        SEP: K.or,
        DEF: () => {
          const start = this.here();
          const event = this.OR<TriggerEvent>([
            { ALT: () => (this.CONSUME(K.insert), 'insert') },
            { ALT: () => (this.CONSUME(K.update), 'update') },
            { ALT: () => (this.CONSUME(K.delete), 'delete') },
            { ALT: () => (this.CONSUME(K.truncate), 'truncate') },
          ]);
          this.OPTION({
            GATE: () => event === 'update',
            DEF: () => {
              this.CONSUME(K.of);
              columns = this.SUBRULE(this.identifierList);
            },
          });
          if (!this.RECORDING_PHASE && events.includes(event)) {
            throw this.errorAt(start, `duplicate trigger events specified at or near "${event}"`);
          }
          events.push(event);
        },
      });
      return { events, columns };
    },
  );

  protected readonly triggerConstraint: Rule<CreateTrigger['constraint']> = this.RULE(
    'triggerConstraint',
    () => {
      this.OPTION(() => {
        this.CONSUME(K.from);
        this.SUBRULE(this.qualifiedName);
      });
      const { deferrable, initiallyDeferred: isDeferred } = this.SUBRULE(this.attributes);
      return { isDeferrable: deferrable || isDeferred, isDeferred };
    },
  );

  protected readonly transitionTables: Rule<CreateTrigger['transitions']> = this.RULE(
    'transitionTables',
    () => {
      const tables: CreateTrigger['transitions'][number][] = [];
      this.CONSUME(K.referencing);
      this.AT_LEAST_ONE(() => {
        const isNew = this.OR([
          { ALT: () => (this.CONSUME(K.new), true) },
          { ALT: () => (this.CONSUME(K.old), false) },
        ]);
        if (this.isNext(K.row)) {
          this.refuse(
            this.here(),
            'ROW variable naming in the REFERENCING clause',
            'Use OLD TABLE or NEW TABLE for naming transition tables.',
          );
        }
        this.CONSUME(K.table);
        this.OPTION(() => this.CONSUME(K.as));
        tables.push({ isNew, name: this.SUBRULE(this.identifier).name });
      });
      return tables;
    },
  );

  protected readonly triggerArguments: Rule<string[]> = this.RULE('triggerArguments', () => {
    const args: string[] = [];
    this.CONSUME(T.LeftParen);
    this.MANY_SEP({
      SEP: T.Comma,
      DEF: () => {
        const token = this.OR([
          { ALT: () => this.CONSUME(T.StringLiteral) },
          { ALT: () => this.CONSUME(T.IntegerLiteral) },
          { ALT: () => this.CONSUME(T.DecimalLiteral) },
          { ALT: () => this.CONSUME(T.ColumnLabel) },
        ]);
        args.push(valueOf(token));
      },
    });
    this.CONSUME(T.RightParen);
    return args;
  });

  protected readonly renameTrigger: Rule<Statement, [position: number]> = this.RULE(
    'renameTrigger',
    (position: number): Statement => {
      this.CONSUME(K.trigger);
      const { name } = this.SUBRULE(this.identifier);
      this.CONSUME(K.on);
      const table = this.SUBRULE(this.qualifiedName);
      this.CONSUME(K.rename);
      this.CONSUME(K.to);
      const newName = this.SUBRULE1(this.identifier).name;
      return { kind: 'alter trigger', name, table, newName, position };
    },
  );

  protected readonly dropTrigger: Rule<Statement, [position: number]> = this.RULE(
    'dropTrigger',
    (position: number): Statement => {
      this.CONSUME(K.trigger);
      const ifExists = this.SUBRULE(this.ifExists);
      const { name } = this.SUBRULE(this.identifier);
      this.CONSUME(K.on);
      const table = this.SUBRULE(this.qualifiedName);
      // CASCADE and RESTRICT are ignored, because no object depends on a trigger.
      this.SUBRULE(this.dropBehavior);
      return { kind: 'drop trigger', ifExists, name, table, position };
    },
  );
}
