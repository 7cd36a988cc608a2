import { clientStream, type StreamName, streamPath } from "../api/streams.ts";
import { goTo } from "../route.ts";
import { visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Dialog } from "../ui/dialog.tsx";

/** Asks for confirmation before closing or deleting a stream. */
export function EndDialog(
  { name, isDelete, onDone, onClose }: {
    readonly name: StreamName;
    readonly isDelete: boolean;
    readonly onDone: () => void;
    readonly onClose: () => void;
  },
) {
  const { bucket, stream } = name;
  const end = async () => {
    if (!isDelete) {
      await clientStream(name).close();
      return onDone();
    }
    await clientStream(name).delete();
    goTo({ page: "bucket", bucket, find: "" });
  };
  const verb = isDelete ? "Delete" : "Close";
  return (
    <Dialog
      title={`${verb} ${visibleLine(stream)}?`}
      action={`${verb} stream`}
      isDanger
      onAction={end}
      onClose={onClose}
    >
      <p>
        {isDelete
          ? "The stream is deleted with all its messages. If it has forks, they keep its data and " +
            "block its name until you delete them, too."
          : "Nothing can be appended after that. The messages stay, and live readers end. " +
            "Scheduled messages are dropped."}
      </p>
      {isDelete ? <Command isWhole method="DELETE" path={streamPath(name)} /> : (
        <Command
          isWhole
          method="POST"
          path={streamPath(name)}
          headers={{ "Stream-Closed": "true" }}
        />
      )}
    </Dialog>
  );
}
