/** CREATE, ALTER and DROP TRIGGER. */
import type { CreateTrigger, TriggerEvent, TriggerTiming } from '../../ast/ast-routine.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type { Identifier } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar, isPermanent } from '../dispatch.ts';
import { expressionGrammar } from '../expressions/expression.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from './options.ts';
import { constraintAttributeGrammar } from './constraint-attributes.ts';

export function triggerGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const expressionRules = $.use(expressionGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const attributeRules = $.use(constraintAttributeGrammar);

  const rules = $.rules({
    createTrigger: (position: number, orReplace: boolean): Statement => {
      const isConstraint = $.OPTION(() => $.CONSUME(K.constraint)) !== undefined;
      $.CONSUME(K.trigger);
      const { name } = $.SUBRULE(nameRules.identifier);
      if (isConstraint) expectNext($, K.after);
      const timing = $.SUBRULE(rules.triggerTiming);
      const { events, columns } = $.SUBRULE(rules.triggerEvents);
      $.CONSUME(K.on);
      const table = $.SUBRULE(nameRules.qualifiedName);
      const constraint = $.OPTION1({
        GATE: () => isConstraint,
        DEF: () => $.SUBRULE(rules.triggerConstraint),
      });
      const transitions = $.OPTION2({
        GATE: () => !isConstraint,
        DEF: () => $.SUBRULE(rules.transitionTables),
      });
      if (isConstraint) expectNext($, K.for);
      const isForEachRow = $.OPTION3(() => {
        $.CONSUME(K.for);
        $.OPTION4(() => $.CONSUME(K.each));
        if (isConstraint) expectNext($, K.row);
        return $.OR([
          { ALT: () => ($.CONSUME(K.row), true) },
          { ALT: () => ($.CONSUME(K.statement), false) },
        ]);
      });
      const when = $.OPTION5(() => {
        $.CONSUME(K.when);
        return $.SUBRULE(expressionRules.parenthesizedCondition);
      });
      $.CONSUME(K.execute);
      $.OR1([{ ALT: () => $.CONSUME(K.function) }, { ALT: () => $.CONSUME(K.procedure) }]);
      const routine = $.SUBRULE1(nameRules.qualifiedName);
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
        args: $.SUBRULE(rules.triggerArguments),
        position,
      };
    },

    triggerTiming: (): TriggerTiming =>
      $.OR<TriggerTiming>([
        { ALT: () => ($.CONSUME(K.before), 'before') },
        { ALT: () => ($.CONSUME(K.after), 'after') },
        { ALT: () => ($.CONSUME(K.instead), $.CONSUME(K.of), 'instead of') },
      ]),

    triggerEvents: (): Pick<CreateTrigger, 'events' | 'columns'> => {
      const events: TriggerEvent[] = [];
      let columns: readonly Identifier[] = [];
      $.AT_LEAST_ONE_SEP({
        SEP: K.or,
        DEF: () => {
          const start = $.here();
          const event = $.OR<TriggerEvent>([
            { ALT: () => ($.CONSUME(K.insert), 'insert') },
            { ALT: () => ($.CONSUME(K.update), 'update') },
            { ALT: () => ($.CONSUME(K.delete), 'delete') },
            { ALT: () => ($.CONSUME(K.truncate), 'truncate') },
          ]);
          $.OPTION({
            GATE: () => event === 'update',
            DEF: () => {
              $.CONSUME(K.of);
              columns = $.SUBRULE(nameRules.identifierList);
            },
          });
          if (!$.RECORDING_PHASE && events.includes(event)) {
            throw $.errorAt(start, `duplicate trigger events specified at or near "${event}"`);
          }
          events.push(event);
        },
      });
      return { events, columns };
    },

    triggerConstraint: (): CreateTrigger['constraint'] => {
      $.OPTION(() => {
        $.CONSUME(K.from);
        $.SUBRULE(nameRules.qualifiedName);
      });
      const attributes = $.SUBRULE(attributeRules.attributes);
      const { deferrable = false, initiallyDeferred: isDeferred = false } = attributes;
      if (attributes.enforced === false)
        $.refuseAs($.LA(0).startOffset, 'constraint triggers cannot be marked NOT ENFORCED');
      return { isDeferrable: deferrable || isDeferred, isDeferred };
    },

    transitionTables: (): CreateTrigger['transitions'] => {
      const tables: CreateTrigger['transitions'][number][] = [];
      $.CONSUME(K.referencing);
      $.AT_LEAST_ONE(() => {
        const isNew = $.OR([
          { ALT: () => ($.CONSUME(K.new), true) },
          { ALT: () => ($.CONSUME(K.old), false) },
        ]);
        if ($.isNext(K.row)) {
          $.refuse(
            $.here(),
            'ROW variable naming in the REFERENCING clause',
            'Use OLD TABLE or NEW TABLE for naming transition tables.',
          );
        }
        $.CONSUME(K.table);
        $.OPTION(() => $.CONSUME(K.as));
        tables.push({ isNew, name: $.SUBRULE(nameRules.identifier).name });
      });
      return tables;
    },

    triggerArguments: (): string[] => {
      const args: string[] = [];
      $.CONSUME(T.LeftParen);
      $.MANY_SEP({
        SEP: T.Comma,
        DEF: () => {
          const token = $.OR([
            { ALT: () => $.CONSUME(T.StringLiteral) },
            { ALT: () => $.CONSUME(T.IntegerLiteral) },
            { ALT: () => $.CONSUME(T.DecimalLiteral) },
            { ALT: () => $.CONSUME(T.ColumnLabel) },
          ]);
          args.push(valueOf(token));
        },
      });
      $.CONSUME(T.RightParen);
      return args;
    },

    renameTrigger: (position: number): Statement => {
      $.CONSUME(K.trigger);
      const { name } = $.SUBRULE(nameRules.identifier);
      $.CONSUME(K.on);
      const table = $.SUBRULE(nameRules.qualifiedName);
      $.CONSUME(K.rename);
      $.CONSUME(K.to);
      const newName = $.SUBRULE1(nameRules.identifier).name;
      return { kind: 'alter trigger', name, table, newName, position };
    },

    dropTrigger: (position: number): Statement => {
      $.CONSUME(K.trigger);
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const { name } = $.SUBRULE(nameRules.identifier);
      $.CONSUME(K.on);
      const table = $.SUBRULE(nameRules.qualifiedName);
      // CASCADE and RESTRICT are ignored, because no object depends on a trigger.
      $.SUBRULE(optionRules.dropBehavior);
      return { kind: 'drop trigger', ifExists, name, table, position };
    },
  });

  dispatch.addCreate(rules.createTrigger, isPermanent);
  dispatch.addAlter(rules.renameTrigger);
  dispatch.addDrop(rules.dropTrigger);
}

function expectNext($: Parser, type: typeof K.after): void {
  if (!$.RECORDING_PHASE && !$.isNext(type)) throw $.syntaxErrorAt($.LA(1));
}
