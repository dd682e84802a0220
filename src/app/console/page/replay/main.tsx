/** The entry point of a standalone replay page, which embeds its replay as JSON (src/bin/commands/replay-page.ts). */
import { render } from 'preact';
import type { PackedReplay } from '../../packed-replay.ts';
import { unpackReplay } from '../../packed-replay.ts';
import { Player } from './player.tsx';

const packed = JSON.parse(document.querySelector('#replay')?.textContent ?? '') as PackedReplay;
const replay = unpackReplay(packed);
document.title = `${replay.title} · Quorate`;

render(
  <main class="replay-page">
    <Player replay={replay} />
  </main>,
  document.body,
);
