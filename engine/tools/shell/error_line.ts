import { DiskFault } from "../../core/model/errors.ts";

/** The one line that people get. Where a system's code and call would not say what to do, it does. */
export function errorLine(error: Error): string {
  if (error instanceof DiskFault) {
    const { path, systemCode } = error;
    if (systemCode === "EACCES" || systemCode === "EPERM") {
      return `not allowed to use ${path}: check the owner and mode of it and of the directories above`;
    }
    if (systemCode === "ENOSPC") return `no space for ${path}: the disk is full. Free space and restart`;
    if (systemCode === "EDQUOT") return `no space for ${path}: a quota is used up. Raise it and start again`;
  }
  return withoutControl(error.message);
}

/** A whole line for standard error, about something that does not end the command. */
export function warningLine(text: string): string {
  return `millrace: warning: ${withoutControl(text)}\n`;
}

/** What a file or a flag held must not colour or move what a terminal shows. */
function withoutControl(text: string): string {
  const code = (char: string) => `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return text.replace(/[\u0000-\u0008\u000b-\u001f\u007f-\u009f]/g, code);
}
