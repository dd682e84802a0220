/** The entry point of `quorate/coord`. */
import './require-node.mjs';

export * from '../../coord/index.ts';
