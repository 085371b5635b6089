import { erasureIdOf } from "../../cluster/metadata/configs/topic_configs.ts";
import { isTiered } from "../../cluster/metadata/configs/tiered_topics.ts";
import type { Disk } from "../../io/disk.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../storage/directory/meta_properties.ts";
import { checkDirectory } from "../inspect/check.ts";
import type { Problem } from "../inspect/check_report.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { loadMetadata } from "../../cluster/metadata/log/metadata_reader.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import { LOST_METADATA_ADVICE, hasMetadataFiles, topicsWithoutMetadata } from "../../cluster/store/lost_metadata.ts";
import { ENSEMBLE_ID } from "../../zookeeper/stored_znodes.ts";
import type { CheckOptions } from "../inspect/check.ts";
import { ConfigResourceType } from "../../cluster/metadata/image.ts";
import { readCommitMark } from "../../cluster/raft/log/commit_mark.ts";
import { checkVerdicts } from "../inspect/check_verdicts.ts";

/** Which of a node's data directories has the metadata log. */
export function findMetadataDir(disk: Disk, dirs: readonly string[]): string | null {
  return dirs.find((dir) => hasMetadataFiles(disk, `${dir}/${METADATA_LOG_DIRECTORY}`)) ?? null;
}

/** Returns the problems that `millrace check` reports for one data directory, given the node's metadata. */
export function directoryProblems(
  disk: Disk,
  dir: string,
  metadataDir: string | null,
  options: Pick<CheckOptions, "codecs" | "onProgress"> & { readonly isWholeNode?: boolean },
  nodeDirs: readonly string[] = [dir],
): Problem[] {
  const topics = new TopicIds(disk, metadataDir ?? dir);
  const meta = parseMetaProperties(disk.readAll(`${dir}/${META_PROPERTIES_FILE}`) ?? new Uint8Array(0));
  const problems = checkDirectory(disk, dir, {
    ...options,
    isTiered: (topic) => topics.isTiered(topic),
    mayBeCompacted: (topic) => topics.mayBeCompacted(topic),
    mayBePurged: (topic) => topics.mayBePurged(topic),
    fsyncedOffsetOf: (folder) => readCommitMark(disk, folder),
    isMetadataUnused: meta.ok && meta.value.clusterId === ENSEMBLE_ID,
    isOfCluster: topics.areOfCluster,
    ...(topics.areKnown ? { topicIdOf: (topic: string) => topics.of(topic) } : {}),
  });
  if (meta.ok) problems.push(...checkVerdicts(disk, dir, (topic) => topics.mayBeCompacted(topic), nodeDirs));
  if (metadataDir === null && topicsWithoutMetadata(disk, dir).length > 0) {
    const elsewhere = "unless another directory in log.dirs has it";
    const message = `missing, so that no broker knows the topics, ${elsewhere}: ${LOST_METADATA_ADVICE}`;
    const path = `${dir}/${METADATA_LOG_DIRECTORY}`;
    if (options.isWholeNode !== true) problems.push({ severity: "warning", path, message });
    else
      problems.push({ severity: "error", path, message: "missing, so that the topics are unknown: restore a backup" });
  }
  return problems;
}

/** Looks up topic ids and configs in the node's metadata. */
class TopicIds {
  readonly #disk: Disk;
  readonly #metadataDir: string;
  #image: MetadataImage | null;

  constructor(disk: Disk, dir: string) {
    this.#disk = disk;
    this.#metadataDir = `${dir}/${METADATA_LOG_DIRECTORY}`;
    this.#image = this.#load();
  }

  /** False if the metadata has no topics or is unreadable. The metadata log check reports why it is unreadable. */
  get areKnown(): boolean {
    return this.#image !== null && this.#image.topicCount > 0;
  }

  /** Also true if the topics are unknown, because the metadata may be in another directory. */
  get areOfCluster(): boolean {
    return !this.areKnown || this.#image!.brokers.size > 1;
  }

  isTiered(topic: string): boolean {
    return this.#image !== null && isTiered(this.#image, topic);
  }

  /** Also true for a topic that is missing from this node's metadata. */
  mayBeCompacted(topic: string): boolean {
    const image = this.#image;
    if (image?.topic(topic) === undefined) return true;
    const own = image.configs(ConfigResourceType.TOPIC, topic).get("cleanup.policy");
    return ["", ...image.brokers.keys()].some((broker) => {
      const policy = own ?? image.configs(ConfigResourceType.BROKER, `${broker}`).get("log.cleanup.policy");
      return policy?.includes("compact") === true;
    });
  }

  /** Also true for a topic that is missing from this node's metadata. */
  mayBePurged(topic: string): boolean {
    const id = this.#image?.topic(topic)?.id;
    return id === undefined || erasureIdOf(this.#image!, id) !== null;
  }

  /** Reloads the metadata on a miss, because a running broker may have just created the topic. */
  of(topic: string) {
    const known = this.#image?.topic(topic);
    if (known !== undefined) return known.id;
    this.#image = this.#load();
    return this.#image?.topic(topic)?.id;
  }

  #load(): MetadataImage | null {
    try {
      return loadMetadata(this.#disk, this.#metadataDir, null).image;
    } catch (error) {
      if (error instanceof DataDirectoryError) return null;
      throw error;
    }
  }
}
