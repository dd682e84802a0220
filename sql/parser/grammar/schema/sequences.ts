/** CREATE, ALTER and DROP SEQUENCE. */
import type { AlterSequence, SequenceOption } from '../../ast/ast-schema.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type { TypeName } from '../../ast/ast.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import type { Persistence } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import type { Parser } from '../parser.ts';
import { addDropOf } from './drop.ts';
import { optionGrammar } from './options.ts';
import { tableGrammar } from './table.ts';

interface TypedSequenceOptions {
  readonly type: TypeName | undefined;
  readonly options: readonly SequenceOption[];
}

export function sequenceGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);
  const tableRules = $.use(tableGrammar);

  const rules = $.rules({
    createSequence: (
      position: number,
      _orReplace: boolean,
      persistence: Persistence,
    ): Statement => {
      $.CONSUME(K.sequence);
      const ifNotExists = $.SUBRULE(optionRules.ifNotExists);
      const name = $.SUBRULE(nameRules.qualifiedName);
      const { type, options } = $.SUBRULE(rules.typedSequenceOptions);
      const isTemporary = persistence === 'temporary';
      return { kind: 'create sequence', name, ifNotExists, isTemporary, type, options, position };
    },

    /** Parses sequence options. `AS type` may appear anywhere among them. */
    typedSequenceOptions: (): TypedSequenceOptions => {
      const types: TypeName[] = [];
      const options: SequenceOption[] = [];
      $.MANY(() => {
        const at = $.LA(1);
        $.OR([
          { ALT: () => types.push($.SUBRULE(tableRules.asType)) },
          { ALT: () => options.push($.SUBRULE(optionRules.sequenceOption)) },
        ]);
        if (types.length > 1 && !$.RECORDING_PHASE) {
          throw $.errorAt(at.startOffset, 'conflicting or redundant options');
        }
      });
      return { type: types[0], options };
    },

    alterSequence: (position: number): Statement => {
      $.CONSUME(K.sequence);
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const name = $.SUBRULE(nameRules.qualifiedName);
      const change = $.OPTION(() => $.SUBRULE(rules.sequenceMove));
      const { type, options } = $.SUBRULE(rules.typedSequenceOptions);
      if (!$.RECORDING_PHASE) {
        const hasOptions = type !== undefined || options.length > 0;
        if (hasOptions === (change !== undefined)) throw $.syntaxErrorAt($.LA(1));
      }
      return { kind: 'alter sequence', name, ifExists, type, options, change, position };
    },

    sequenceMove: (): NonNullable<AlterSequence['change']> => {
      const position = $.here();
      const kind = $.OR<NonNullable<AlterSequence['change']>['kind']>([
        {
          ALT: () => {
            $.CONSUME(K.rename);
            $.CONSUME(K.to);
            return 'rename table';
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.set);
            $.CONSUME(K.schema);
            return 'set schema';
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.owner);
            $.CONSUME1(K.to);
            return 'owner to';
          },
        },
      ]);
      const name = $.OR1([
        {
          GATE: () => kind === 'owner to',
          ALT: () => $.SUBRULE(nameRules.roleName),
        },
        { ALT: () => $.SUBRULE(nameRules.identifier) },
      ]);
      return { kind, name, position };
    },
  });

  dispatch.addCreate(rules.createSequence);
  dispatch.addAlter(rules.alterSequence);
  addDropOf($, 'sequence', K.sequence);
}
