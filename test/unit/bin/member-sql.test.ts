/** Tests what `quorate node` reports when a membership change makes no progress. */
import { expect, it, vi } from 'vitest';
import { rangeId } from '../../../base/ids.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import { MemberSql } from '../../../src/bin/commands/member-sql.ts';
import { startLocalServer } from '../../support/local-server.ts';
import { Connector } from '../../../src/bin/commands/connect/connector.ts';

it('lists each blocking range once, by its id or, if that is unknown, by its key span', async () => {
  const server = await startLocalServer();
  const sql = new MemberSql(Connector.of({ url: `127.0.0.1:${server.port}` }));
  try {
    expect(await sql.stallReasons()).toEqual([]);
    const all = { start: KEY_MIN, end: KEY_MAX, leader: undefined, sizeBytes: undefined };
    vi.spyOn(server.kv.cluster, 'showRanges').mockResolvedValue([
      { ...all, why: 'no live replica' },
      { ...all, rangeId: rangeId(7), why: 'its replicas are being changed' },
      { ...all, rangeId: rangeId(8), why: 'its replicas are being changed' },
    ]);
    expect(await sql.stallReasons()).toEqual([
      'keys [<min>, <max>): no live replica',
      'range 7: its replicas are being changed',
    ]);
  } finally {
    sql.close();
    await server.close();
  }
});
