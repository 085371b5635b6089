/** The files that a schema may import without a reference, because Confluent's serializers never register them. */
import type { DescFile } from "@bufbuild/protobuf";
import * as wkt from "@bufbuild/protobuf/wkt";

export const GOOGLE_FILES: ReadonlyMap<string, DescFile> = new Map(
  [
    wkt.AnySchema,
    wkt.ApiSchema,
    wkt.DurationSchema,
    wkt.EmptySchema,
    wkt.FieldMaskSchema,
    wkt.FileDescriptorProtoSchema,
    wkt.SourceContextSchema,
    wkt.StringValueSchema,
    wkt.StructSchema,
    wkt.TimestampSchema,
    wkt.TypeSchema,
  ].map(({ file }) => [file.proto.name, file]),
);

/** Numbers the fields in order, from 1. */
function message(name: string, fields: string, nested = ""): string {
  return `message ${name} { ${fields
    .split(", ")
    .map((field, index) => `${field} = ${index + 1};`)
    .join(" ")} ${nested} }`;
}

/** Numbers the values in order, from 0. */
function enumeration(name: string, values: string): string {
  return `enum ${name} { ${values
    .split(" ")
    .map((value, index) => `${value} = ${index};`)
    .join(" ")} }`;
}

const GOOGLE_TYPES: Readonly<Record<string, string>> = {
  calendar_period: enumeration(
    "CalendarPeriod",
    "CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR",
  ),
  color: `import "google/protobuf/wrappers.proto";
    ${message("Color", "float red, float green, float blue, google.protobuf.FloatValue alpha")}`,
  date: message("Date", "int32 year, int32 month, int32 day"),
  datetime: `import "google/protobuf/duration.proto";
    ${message(
      "DateTime",
      "int32 year, int32 month, int32 day, int32 hours, int32 minutes, int32 seconds, int32 nanos",
      "oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }",
    )}
    ${message("TimeZone", "string id, string version")}`,
  dayofweek: enumeration(
    "DayOfWeek",
    "DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY",
  ),
  decimal: message("Decimal", "string value"),
  expr: message("Expr", "string expression, string title, string description, string location"),
  fraction: message("Fraction", "int64 numerator, int64 denominator"),
  interval: `import "google/protobuf/timestamp.proto";
    ${message("Interval", "google.protobuf.Timestamp start_time, google.protobuf.Timestamp end_time")}`,
  latlng: message("LatLng", "double latitude, double longitude"),
  localized_text: message("LocalizedText", "string text, string language_code"),
  money: message("Money", "string currency_code, int64 units, int32 nanos"),
  month: enumeration(
    "Month",
    "MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER",
  ),
  phone_number: `message PhoneNumber {
    ${message("ShortCode", "string region_code, string number")}
    oneof kind { string e164_number = 1; ShortCode short_code = 2; }
    string extension = 3; }`,
  postal_address: message(
    "PostalAddress",
    "int32 revision, string region_code, string language_code, string postal_code, string sorting_code, " +
      "string administrative_area, string locality, string sublocality, repeated string address_lines, " +
      "repeated string recipients, string organization",
  ),
  quaternion: message("Quaternion", "double x, double y, double z, double w"),
  timeofday: message("TimeOfDay", "int32 hours, int32 minutes, int32 seconds, int32 nanos"),
};

const CONFLUENT_DECIMAL = `syntax = "proto3"; package confluent.type;
  message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`;

export const WELL_KNOWN_TEXTS: ReadonlyMap<string, string> = new Map([
  ...Object.entries(GOOGLE_TYPES).map(
    ([name, body]) => [`google/type/${name}.proto`, `syntax = "proto3"; package google.type; ${body}`] as const,
  ),
  [
    "confluent/meta.proto",
    `syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
    message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4; }
    ${message("Rule", "string name, string doc, string expr, string sql")}
    extend google.protobuf.FileOptions { Meta file_meta = 1088; }
    extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
    extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
    extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
    extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
  ],
  [
    "confluent/type/variant.proto",
    `syntax = "proto3"; package confluent.type; ${message("Variant", "bytes metadata, bytes value")}`,
  ],
  // Confluent's Java library uses the first path, and its other clients the second.
  ...["confluent/type/decimal.proto", "confluent/types/decimal.proto"].map(
    (path) => [path, CONFLUENT_DECIMAL] as const,
  ),
]);
