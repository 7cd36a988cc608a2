import { FOLD_LIST } from "../../../protocol/admin/schemas/folds.ts";
import { type Feature, json } from "../../openapi/description.ts";


/** Describes the admin route for folds for OpenAPI. */
export const FOLD_ADMIN_SCHEMAS: Feature = {
  title: "Folds",
  routes: {
    "GET /__ursula/folds": {
      id: "listFolds",
      responses: {
        200: json(
          "The folds. Those that have failed or are behind come first.",
          FOLD_LIST,
        ),
      },
    },
  },
};
