@rem npm scripts begin with "exec", so that signals reach Node.js. cmd.exe has no such command and finds this file.
@%*
