/** The grammar of ALTER NODE, ALTER CLUSTER and ALTER RANGE. */
import type { Statement } from '../../ast/ast-statement.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import { CreateGrammar } from './create.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

export abstract class ClusterGrammar extends CreateGrammar {
  /** NODE is matched by its text and is not a keyword, so it remains a valid identifier elsewhere. */
  protected isNodeNext(): boolean {
    return this.isNext(T.Identifier) && valueOf(this.LA(1)) === 'node';
  }

  /** `ALTER NODE 4 DECOMMISSION [FOR REPLACEMENT]`, `ALTER NODE 4 RECOMMISSION` */
  protected readonly alterNode: Rule<Statement, [position: number]> = this.RULE(
    'alterNode',
    (position: number): Statement => {
      this.CONSUME(T.Identifier);
      const nodeId = Number(this.CONSUME(T.IntegerLiteral).image);
      const word = this.CONSUME1(T.Identifier);
      const isLeaving = valueOf(word) === 'decommission';
      if (!this.RECORDING_PHASE && !isLeaving && valueOf(word) !== 'recommission') {
        throw this.syntaxErrorAt(word);
      }
      const aim = this.OPTION({
        GATE: () => isLeaving,
        DEF: () => (this.CONSUME(K.for), this.CONSUME2(T.Identifier)),
      });
      if (!this.RECORDING_PHASE && aim !== undefined && valueOf(aim) !== 'replacement') {
        throw this.syntaxErrorAt(aim);
      }
      return { kind: 'alter node', nodeId, isLeaving, isReplaced: aim !== undefined, position };
    },
  );

  /** `ALTER CLUSTER SET (replicas = 5)` */
  protected readonly alterCluster: Rule<Statement, [position: number]> = this.RULE(
    'alterCluster',
    (position: number): Statement => {
      this.CONSUME(K.cluster);
      this.CONSUME(K.set);
      return { kind: 'alter cluster', parameters: this.SUBRULE(this.storageParameters), position };
    },
  );

  /** `ALTER RANGE 7 TRANSFER LEADER TO 2` */
  protected readonly alterRange: Rule<Statement, [position: number]> = this.RULE(
    'alterRange',
    (position: number): Statement => {
      this.CONSUME(K.range);
      const rangeId = Number(this.CONSUME(T.IntegerLiteral).image);
      const word = this.CONSUME(T.Identifier);
      if (!this.RECORDING_PHASE && valueOf(word) !== 'transfer') throw this.syntaxErrorAt(word);
      this.CONSUME(K.leader);
      this.CONSUME(K.to);
      const nodeId = Number(this.CONSUME1(T.IntegerLiteral).image);
      return { kind: 'alter range transfer', rangeId, nodeId, position };
    },
  );
}
