/* The shim as a Node-API addon, for Node.js and Deno: nodejs/addon.ts is its other side. */
#include "node_watch.c"

#if HAS_THREADS

#define AUTO_LENGTH (~0UL)
#define ARGUMENTS_MAX 8
#define POINTERS_MAX 6

/*
 * Every function in symbols.ts takes pointers and doubles. Both CPU architectures pass the two kinds in separate
 * registers, each in order, so this one type can call them all.
 */
typedef double (*any_function)(void *, void *, void *, void *, void *, void *, double, double, double, double,
                               double, double, double, double);

static value_t call_bound(env_t env, void *info) {
  value_t arguments[ARGUMENTS_MAX];
  void *p[POINTERS_MAX] = {0};
  double d[ARGUMENTS_MAX] = {0};
  u64 count = ARGUMENTS_MAX, at;
  i64 bound;
  i32 pointers = 0, doubles = 0;
  napi_get_cb_info(env, info, &count, arguments, 0, (void **)&bound);
  for (at = 0; at < (u64)(bound & 0xff); at++) {
    i32 status = (bound >> 8 >> at) & 1 ? napi_get_typedarray_info(env, arguments[at], 0, 0, &p[pointers++], 0, 0)
                                        : napi_get_value_double(env, arguments[at], &d[doubles++]);
    if (status == 0) continue;
    napi_throw_type_error(env, 0, "a native function got an argument of the wrong type");
    return 0;
  }
  return number_value(env, ((any_function)((i64)call_bound + (bound >> 16)))(
                               p[0], p[1], p[2], p[3], p[4], p[5], d[0], d[1], d[2], d[3], d[4], d[5], d[6], d[7]));
}

/*
 * (path, name, argument count, bitmask of pointer arguments) -> the function, or undefined. Strings are NUL-terminated.
 * The library is never closed, or Node.js would unload it at a Worker's exit while its threads run.
 */
static value_t bind(env_t env, void *info) {
  value_t arguments[4], function = 0;
  void *library, *symbol;
  i64 bound;
  take_arguments(env, info, 4, arguments);
  library = dlopen(pointer_of(env, arguments[0]), RTLD_NOW);
  symbol = library ? dlsym(library, pointer_of(env, arguments[1])) : 0;
  if (!symbol) return 0;
  /* The binding is encoded in one word, so nothing has to be freed. */
  bound = ((i64)symbol - (i64)call_bound) * 65536 + ((i64)number_of(env, arguments[3]) << 8) +
          (i64)number_of(env, arguments[2]);
  napi_create_function(env, pointer_of(env, arguments[1]), AUTO_LENGTH, call_bound, (void *)bound, &function);
  return function;
}

static value_t address_of(env_t env, void *info) {
  value_t view;
  take_arguments(env, info, 1, &view);
  return number_value(env, (double)(i64)pointer_of(env, view));
}

static void keep_memory(void) {}

/* (address, size) -> an ArrayBuffer that the collector does not free. */
static value_t memory_at(env_t env, void *info) {
  value_t arguments[2], memory = 0;
  take_arguments(env, info, 2, arguments);
  napi_create_external_arraybuffer(env, (void *)(i64)number_of(env, arguments[0]), (u64)number_of(env, arguments[1]),
                                   keep_memory, 0, &memory);
  return memory;
}

struct address_info {
  i32 flags, family, type, protocol;
  u32 length;
  const u8 *address;
  char *name;
  struct address_info *next;
};

extern i32 getaddrinfo(const char *, const char *, const struct address_info *, struct address_info **) IMPORTED;
extern void freeaddrinfo(struct address_info *) IMPORTED;

#define AF_INET 2

/*
 * (name, 32 bytes for a struct sockaddr) -> its length, or 0. Prefers IPv4, like Java. Listeners bind synchronously,
 * and neither runtime has a synchronous resolver.
 */
static value_t resolve(env_t env, void *info) {
  static const struct address_info HINTS = {0, 0, SOCK_STREAM};
  struct address_info *found, *chosen;
  value_t arguments[2];
  volatile u8 *target; /* so that the compiler calls no memcpy */
  u32 at;
  take_arguments(env, info, 2, arguments);
  target = pointer_of(env, arguments[1]);
  if (getaddrinfo(pointer_of(env, arguments[0]), 0, &HINTS, &found) != 0) return number_value(env, 0);
  for (chosen = found; chosen && chosen->family != AF_INET;) chosen = chosen->next;
  if (!chosen) chosen = found;
  for (at = 0; at < chosen->length && at < 32; at++) target[at] = chosen->address[at];
  freeaddrinfo(found);
  return number_value(env, at);
}

static void export_function(env_t env, value_t exports, const char *name, callback_t callback) {
  value_t function;
  napi_create_function(env, name, AUTO_LENGTH, callback, 0, &function);
  napi_set_named_property(env, exports, name, function);
}

/* It exports nothing in a process without a dynamic C library. */
EXPORT value_t napi_register_module_v1(env_t env, value_t exports) {
  if (!dlopen || !getaddrinfo) return exports;
  export_function(env, exports, "bind", bind);
  export_function(env, exports, "addressOf", address_of);
  export_function(env, exports, "memoryAt", memory_at);
  export_function(env, exports, "watch", watch_descriptor);
  export_function(env, exports, "hold", hold);
  export_function(env, exports, "unwatch", unwatch);
  export_function(env, exports, "resolve", resolve);
  return exports;
}

#endif
