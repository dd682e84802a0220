/** The grammar of ALTER NODE, ALTER CLUSTER and ALTER RANGE. */
import type { Statement } from '../../ast/ast-statement.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from './options.ts';

export function clusterGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const optionRules = $.use(optionGrammar);

  const rules = $.rules({
    /** `ALTER NODE 4 DECOMMISSION [FOR REPLACEMENT]`, `ALTER NODE 4 RECOMMISSION` */
    alterNode: (position: number): Statement => {
      $.CONSUME(T.Identifier);
      const nodeId = Number(valueOf($.CONSUME(T.IntegerLiteral)));
      const word = $.CONSUME1(T.Identifier);
      const isLeaving = valueOf(word) === 'decommission';
      if (!$.RECORDING_PHASE && !isLeaving && valueOf(word) !== 'recommission') {
        throw $.syntaxErrorAt(word);
      }
      const aim = $.OPTION({
        GATE: () => isLeaving,
        DEF: () => ($.CONSUME(K.for), $.CONSUME2(T.Identifier)),
      });
      if (!$.RECORDING_PHASE && aim !== undefined && valueOf(aim) !== 'replacement') {
        throw $.syntaxErrorAt(aim);
      }
      return { kind: 'alter node', nodeId, isLeaving, isReplaced: aim !== undefined, position };
    },

    /** `ALTER CLUSTER SET (replicas = 5)`, `ALTER CLUSTER FINALIZE UPGRADE` */
    alterCluster: (position: number): Statement => {
      $.CONSUME(K.cluster);
      return $.OR<Statement>([
        {
          ALT: () => {
            $.CONSUME(K.set);
            const parameters = $.SUBRULE(optionRules.storageParameters);
            return { kind: 'alter cluster', parameters, position };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.finalize);
            const noun = $.CONSUME(T.Identifier);
            if (!$.RECORDING_PHASE && valueOf(noun) !== 'upgrade') throw $.syntaxErrorAt(noun);
            return { kind: 'finalize upgrade', position };
          },
        },
      ]);
    },

    /** `ALTER RANGE 7 TRANSFER LEADER TO 2` */
    alterRange: (position: number): Statement => {
      $.CONSUME(K.range);
      const rangeId = Number(valueOf($.CONSUME(T.IntegerLiteral)));
      const word = $.CONSUME(T.Identifier);
      if (!$.RECORDING_PHASE && valueOf(word) !== 'transfer') throw $.syntaxErrorAt(word);
      $.CONSUME(K.leader);
      $.CONSUME(K.to);
      const nodeId = Number(valueOf($.CONSUME1(T.IntegerLiteral)));
      return { kind: 'alter range transfer', rangeId, nodeId, position };
    },
  });

  dispatch.addAlter(rules.alterNode, () => isNodeNext($));
  dispatch.addAlter(rules.alterCluster);
  dispatch.addAlter(rules.alterRange);
}

/** NODE is matched by its text and is not a keyword, so it remains a valid identifier elsewhere. */
function isNodeNext($: Parser): boolean {
  return $.isNext(T.Identifier) && valueOf($.LA(1)) === 'node';
}
