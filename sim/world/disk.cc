#include "sim/world/disk.h"

#include "sim/world/world.h"

namespace starling::sim {

const std::string& Disk::path(node::StateFile file) const {
  static const std::array<std::string, node::state_file_count> paths{"snapshot", "keyring", "tags",
                                                                     "kv", "handlers"};
  return paths[std::to_underlying(file)];
}

void Disk::submit(node::StateFile file, node::FileOp op, std::string bytes, Done done) {
  std::deque<Operation>& queue = files_[std::to_underlying(file)].queue;
  queue.push_back({op, std::move(bytes), std::move(done)});
  if (queue.size() == 1) schedule(file);
}

void Disk::schedule(node::StateFile file) {
  world_.at_instant(world_.now() + latency, [this, file, process = process_] {
    if (process != process_) return;
    if (file == node::StateFile::kv)
      faulty_since_ = frozen || full ? std::min(faulty_since_, world_.now()) : Instant::max();
    if (frozen) return schedule(file);
    std::deque<Operation>& queue = files_[std::to_underlying(file)].queue;
    const Operation operation = std::move(queue.front());
    queue.pop_front();
    if (!queue.empty()) schedule(file);
    operation.done(execute(file, operation.op, operation.bytes));
  });
}

std::string Disk::execute(node::StateFile name, node::FileOp op, const std::string& bytes) {
  using enum node::FileOp;
  File& file = files_[std::to_underlying(name)];
  const bool compacts = op == append_compacted || op == finish_compaction;
  if (op == abandon_compaction || (full && op != replace)) file.compacted.reset();
  if (op == abandon_compaction) return {};
  if ((full && op != set_aside) || (compacts && !file.compacted))
    return "write " + path(name) + ": no space left on device";
  if (op == begin_compaction) file.compacted.emplace();
  if (op == replace || op == set_aside) file.content = bytes;
  if (op == append || op == append_and_sync) file.content += bytes;
  if (file.compacted) *file.compacted += bytes;
  if (op == finish_compaction) file.content = *std::exchange(file.compacted, std::nullopt);
  if (op != append && op != begin_compaction && op != append_compacted)
    file.synced = file.content.size();
  return {};
}

Disk::Backup Disk::backup() const {
  Backup contents;
  std::ranges::transform(files_, contents.begin(), &File::content);
  return contents;
}

void Disk::restore(const Backup& backup) {
  for (std::size_t i = 0; i < backup.size(); ++i) files_[i] = {backup[i], backup[i].size()};
}

bool Disk::idle() const {
  return std::ranges::all_of(files_, [](const File& file) { return file.queue.empty(); });
}

void Disk::drop_operations() {
  ++process_;
  for (File& file : files_) {
    file.queue.clear();
    file.compacted.reset();
  }
}

void Disk::lose_power(Random& random) {
  for (File& file : files_) {
    const std::size_t size = file.content.size();
    file.content.resize(random.between(file.synced, size));
    if (file.content.size() < size && random.chance(0.5)) file.content.resize(size);
    file.synced = file.content.size();
  }
}

}  // namespace starling::sim
