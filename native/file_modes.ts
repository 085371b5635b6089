/**
 * The modes of what Millrace creates, as in io_threads.c. Records and metadata hold secrets, so only the owner has
 * access, whatever the umask. What exists keeps its mode: an operator or Kubernetes may have given it to a group.
 */
export const FILE_MODE = 0o600;
export const DIRECTORY_MODE = 0o700;
