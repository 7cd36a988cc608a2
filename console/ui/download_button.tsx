import { Icon } from "./icon.tsx";

/** A button for the header of a panel. */
export function DownloadButton({ onClick }: { onClick: () => void }) {
  return (
    <button type="button" class="quiet" title="Download…" aria-label="Download…" onClick={onClick}>
      <Icon name="download" />
    </button>
  );
}
