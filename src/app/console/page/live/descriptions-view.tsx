/** Shows the descriptions of what is happening in the cluster, and why. Screen readers announce each new one. */
import type { EventDescription } from '../../cluster-snapshot.ts';

export function DescriptionsView({ sentences }: { sentences: readonly EventDescription[] }) {
  return (
    <div
      class={`sentences ${sentences[0]?.level ?? 'fine'}`}
      role="status"
      aria-atomic="false"
      aria-label="Cluster status"
      tabIndex={0}
    >
      {sentences.map(({ level, text }) => (
        <p key={text} class={level}>
          {`${text} `}
        </p>
      ))}
    </div>
  );
}
