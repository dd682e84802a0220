/** Assembles the WebAssembly text in the sources, so that running Quorate needs no assembler. */
import { readFileSync } from 'node:fs';
import loadWabt from 'wabt';
import type { DataFile } from './data-file.ts';

export const VECTOR_SOURCE = 'sql/extensions/vector/kernels.wat';

export async function assemble(source: string): Promise<{ base64: string }> {
  const parsed = (await loadWabt()).parseWat(source, readFileSync(source, 'utf8'));
  parsed.validate();
  return { base64: Buffer.from(parsed.toBinary({}).buffer).toString('base64') };
}

export const KERNEL_FILES: readonly DataFile[] = [
  {
    name: 'vector-kernels.json',
    about: 'The WebAssembly module that computes vector distances.',
    source: VECTOR_SOURCE,
    license: 'The license of Quorate.',
    generate: () => assemble(VECTOR_SOURCE),
  },
];
