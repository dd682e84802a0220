/** Exchanges random range messages with the codec of the released version 5. */
import path from 'node:path';
import fc from 'fast-check';
import { build } from 'rolldown';
import { expect, it } from 'vitest';
import { ByteReader } from '../../base/bytes.ts';
import type { RangeMessages } from '../../cluster/protocol/version-5.ts';
import { rangeMessages } from '../../cluster/protocol/version-5.ts';
import type { BodyCodec } from '../../cluster/transport/body-codec.ts';
import { earlyReads, encode, normalized, replies, requests } from '../support/range-messages.ts';
import { releasedProgram } from '../support/released-program.ts';

const sent = (body: unknown, from: BodyCodec<unknown>, to: BodyCodec<unknown>): unknown =>
  to.read(new ByteReader(encode(from, body)));

it('every message survives the way to version 5 and back', async ({ skip }) => {
  const program = await releasedProgram('de3ea9ad0');
  if (program === undefined) return skip('this clone has no history back to that release');
  const input = path.resolve(program, '../../../../cluster/protocol/peer-messages.ts');
  const file = path.resolve(program, '../../peer-messages.mjs');
  await build({ input, platform: 'node', logLevel: 'silent', output: { file } });
  const { MESSAGES } = (await import(file)) as { MESSAGES: RangeMessages };
  const { range } = rangeMessages(() => 5);
  for (const [part, bodies] of [
    ['request', requests],
    ['request', earlyReads],
    ['reply', replies],
  ] as const) {
    const [own, released] = [range[part], MESSAGES.range[part]];
    const check = (body: { readonly kind: string }): void => {
      const there = sent(body, own, released);
      if (body.kind !== 'progress')
        expect(normalized(there)).toMatchObject(normalized(body) as object);
      // Version 5 sends `looksBack` only beside a filter.
      const back = { ...(sent(there, released, own) as object), looksBack: false };
      expect(normalized(back)).toEqual(normalized({ ...body, looksBack: false }));
    };
    fc.assert(fc.property<[{ readonly kind: string }]>(bodies, check), { numRuns: 500 });
  }
}, 600_000);
