/*
 * What the addon's files share. Nothing is linked and no system header is needed: the runtime that loads the
 * library supplies these functions. Under Bun nobody calls them.
 */
#ifndef MILLRACE_NODE_API_H
#define MILLRACE_NODE_API_H

#include "threads.c"

#if HAS_THREADS

#define IMPORTED __attribute__((weak))

typedef void *env_t;
typedef void *value_t;
typedef value_t (*callback_t)(env_t, void *);

extern i32 napi_get_cb_info(env_t, void *, u64 *, value_t *, value_t *, void **) IMPORTED;
extern i32 napi_get_value_double(env_t, value_t, double *) IMPORTED;
extern i32 napi_get_typedarray_info(env_t, value_t, i32 *, u64 *, void **, value_t *, u64 *) IMPORTED;
extern i32 napi_create_double(env_t, double, value_t *) IMPORTED;
extern i32 napi_create_int32(env_t, i32, value_t *) IMPORTED;
extern i32 napi_create_function(env_t, const char *, u64, callback_t, void *, value_t *) IMPORTED;
extern i32 napi_create_external_arraybuffer(env_t, void *, u64, void *, void *, value_t *) IMPORTED;
extern i32 napi_set_named_property(env_t, value_t, const char *, value_t) IMPORTED;
extern i32 napi_throw_type_error(env_t, const char *, const char *) IMPORTED;

static double number_of(env_t env, value_t value) {
  double number = 0;
  napi_get_value_double(env, value, &number);
  return number;
}

/* A typed array's address. V8 first moves a small array off its heap, so the address is stable for its lifetime. */
static void *pointer_of(env_t env, value_t value) {
  void *pointer = 0;
  napi_get_typedarray_info(env, value, 0, 0, &pointer, 0, 0);
  return pointer;
}

static value_t number_value(env_t env, double number) {
  value_t value = 0;
  /* V8 allocates for a double, and not for a small integer. */
  if (number >= -0x7fffffff && number <= 0x7fffffff && number == (i32)number) {
    napi_create_int32(env, (i32)number, &value);
  } else {
    napi_create_double(env, number, &value);
  }
  return value;
}

static void take_arguments(env_t env, void *info, u64 count, value_t *arguments) {
  napi_get_cb_info(env, info, &count, arguments, 0, 0);
}

#endif
#endif
