/** CREATE, ALTER and DROP EVENT TRIGGER. */
import type { EventFilter, AlterEventTrigger } from '../../ast/ast-event-trigger.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import { K } from '../../lexer/tokens.ts';
import * as T from '../../lexer/tokens.ts';
import { dispatchGrammar, isPermanent } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import { type Parser, valueOf } from '../parser.ts';
import { dropGrammar } from './drop.ts';
import { optionGrammar } from './options.ts';

export function eventTriggerGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const dropRules = $.use(dropGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);

  const rules = $.rules({
    createEventTrigger: (position: number): Statement => {
      $.CONSUME(K.event);
      $.CONSUME(K.trigger);
      const { name } = $.SUBRULE(nameRules.identifier);
      $.CONSUME(K.on);
      const event = valueOf($.CONSUME(T.ColumnLabel));
      const filters: EventFilter[] = [];
      $.OPTION(() => {
        $.CONSUME(K.when);
        $.AT_LEAST_ONE_SEP({ SEP: K.and, DEF: () => filters.push($.SUBRULE(rules.eventFilter)) });
      });
      $.CONSUME(K.execute);
      $.OR([{ ALT: () => $.CONSUME(K.function) }, { ALT: () => $.CONSUME(K.procedure) }]);
      const routine = $.SUBRULE(nameRules.qualifiedName);
      $.CONSUME(T.LeftParen);
      $.CONSUME(T.RightParen);
      return { kind: 'create event trigger', name, event, filters, routine, position };
    },

    eventFilter: (): EventFilter => {
      const variable = $.SUBRULE(nameRules.identifier).name;
      $.CONSUME(K.in);
      $.CONSUME(T.LeftParen);
      const values = $.commaSeparated(rules.eventFilterValue);
      $.CONSUME(T.RightParen);
      return { variable, values };
    },

    eventFilterValue: (): string => valueOf($.CONSUME(T.StringLiteral)),

    alterEventTrigger: (position: number): Statement => {
      $.CONSUME(K.event);
      $.CONSUME(K.trigger);
      const { name } = $.SUBRULE(nameRules.identifier);
      const change = $.OR<AlterEventTrigger['change']>([
        { ALT: () => $.SUBRULE(optionRules.triggerFiring) },
        { GATE: () => !$.isNext(K.set), ALT: () => $.SUBRULE(optionRules.objectMove) },
      ]);
      return { kind: 'alter event trigger', name, change, position };
    },

    dropEventTrigger: (position: number): Statement => {
      $.CONSUME(K.event);
      $.CONSUME(K.trigger);
      return $.SUBRULE(dropRules.dropUnqualified, { ARGS: ['event trigger', position] });
    },
  });

  dispatch.addCreate(
    rules.createEventTrigger,
    (persistence, orReplace) => isPermanent(persistence) && !orReplace,
  );
  dispatch.addAlter(rules.alterEventTrigger);
  dispatch.addDrop(rules.dropEventTrigger);
}
