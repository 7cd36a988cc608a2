import { useState } from "preact/hooks";
import { ignoreErrors } from "../../client/errors.ts";
import { send } from "../api/server.ts";
import { onlyShown, type ShownStream, streamPath } from "../api/streams.ts";
import { goTo } from "../route.ts";
import { visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Dialog } from "../ui/dialog.tsx";

/** Asks for confirmation before closing or deleting a stream. */
export function EndDialog(
  { name: shown, isDelete, onDone, onClose }: {
    readonly name: ShownStream;
    readonly isDelete: boolean;
    readonly onDone: () => void;
    readonly onClose: () => void;
  },
) {
  // The page behind the dialog follows a stream that is created again.
  const [name] = useState(shown);
  const { bucket, stream } = name;
  const path = streamPath(name), method = isDelete ? "DELETE" : "POST";
  const headers = { ...isDelete ? {} : { "Stream-Closed": "true" }, ...onlyShown(name) };
  const end = async () => {
    await ignoreErrors(isDelete ? [404, 410] : [], send(path, { method, headers }));
    if (!isDelete) return onDone();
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
      <Command isWhole method={method} path={path} headers={headers} />
    </Dialog>
  );
}
