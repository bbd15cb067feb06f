#include "io/storage/state_files.h"

#include <cerrno>
#include <filesystem>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "io/errno_text.h"
#include "io/storage/text_file.h"

namespace starling::io {
namespace {

// After another error, such as EIO, the file may exist and must not be overwritten.
bool is_missing_file(const std::string& path) {
  return !file_exists(path) && (errno == ENOENT || errno == ENOTDIR);
}

// Returns an empty result if the file is missing, or empty as before a bind mount.
template <class Tags>
std::expected<Tags, std::string> read_tags(
    const std::string& path,
    std::expected<Tags, std::string> (*decode)(std::string_view, const std::string&)) {
  if (is_missing_file(path)) return Tags{};
  const auto text = read_text_file(path);
  if (!text) return std::unexpected("Failed to read tags file: " + text.error());
  return text->empty() ? Tags{} : decode(*text, path);
}

// Returns false if another process has claimed the directory. A directory takes only shared record
// locks, and flock() is reserved for the creation of sockets in it.
bool claim_directory(const File& directory) {
  struct flock own {
  }, other{};
  own.l_type = F_RDLCK;
  other.l_type = F_WRLCK;
  const bool supported = fcntl(directory.descriptor(), F_OFD_SETLK, &own) == 0 &&
                         fcntl(directory.descriptor(), F_OFD_GETLK, &other) == 0;
  return !supported || other.l_type == F_UNLCK;
}

}  // namespace

StatePaths in_data_directory(const std::string& directory, StatePaths paths) {
  if (directory.empty()) return paths;
  // An application may change its working directory later.
  std::error_code ignored;
  const std::filesystem::path root = std::filesystem::current_path(ignored) / directory;
  if (paths.snapshot.empty()) paths.snapshot = root / "snapshot";
  if (paths.keyring.empty()) paths.keyring = root / "keyring.json";
  if (paths.tags.empty()) paths.tags = root / "runtime-tags.json";
  if (paths.kv.empty()) paths.kv = root / "kv";
  paths.handlers = root / "handlers";
  return paths;
}

std::expected<DirectoryLock, std::string> lock_data_directory(const std::string& directory) {
  if (directory.empty()) return DirectoryLock();
  std::filesystem::path at;
  for (const std::filesystem::path& part : std::filesystem::path(directory)) {
    at /= part;
    if (file_exists(at)) continue;
    if (mkdir(at.c_str(), 0700) != 0 && errno != EEXIST)
      return file_failure("data_dir: mkdir", at, errno);
    sync_directory_of(at);
  }
  at /= "lock";
  DirectoryLock lock{.file = File(::open(at.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600))};
  if (!lock.file.open()) return file_failure("data_dir: open", at, errno);
  if (flock(lock.file.descriptor(), LOCK_EX | LOCK_NB) == 0) {
    lock.directory = File(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (claim_directory(lock.directory)) return lock;
  } else if (errno != EWOULDBLOCK) {
    return file_failure("data_dir: lock", at, errno);
  }
  return std::unexpected("data_dir: " + directory +
                         " is in use by another node; stop it, or choose another directory");
}

std::expected<Keyring, std::string> read_keyring_file(const std::string& path) {
  // Serf calls stat before open, so its error names stat.
  if (!file_exists(path)) return file_failure("stat", path, errno);
  const auto text = read_text_file(path);
  if (!text) return std::unexpected("Failed to read keyring file: " + text.error());
  return node::decode_keyring(*text, path);
}

std::expected<member::Tags, std::string> read_tags_file(const std::string& path) {
  return read_tags(path, node::decode_tags_file);
}

std::expected<node::Recovered, std::string> recover_file(const std::string& path,
                                                         const node::RecoveryOptions& options) {
  const File file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.open()) {
    if (errno == ENOENT) return node::Recovered{};
    return std::unexpected("open " + path + ": " + errno_text(errno));
  }
  return node::recover(
      [&](std::uint64_t offset, std::span<char> buffer) -> std::expected<std::size_t, std::string> {
        for (;;) {
          const ssize_t count =
              pread(file.descriptor(), buffer.data(), buffer.size(), static_cast<off_t>(offset));
          if (count >= 0) return static_cast<std::size_t>(count);
          if (errno != EINTR) return std::unexpected("read " + path + ": " + errno_text(errno));
        }
      },
      options);
}

std::expected<StateFiles, std::string> read_state_files(const StatePaths& paths) {
  const auto unusable = [](const std::string& error) {
    return std::unexpected(error + "; move the file aside to start without it");
  };
  StateFiles files;
  // A link to a volume that is not mounted must not disable encryption.
  if (std::error_code ignored;
      !is_missing_file(paths.keyring) || std::filesystem::is_symlink(paths.keyring, ignored)) {
    const auto keyring = read_keyring_file(paths.keyring);
    if (!keyring)
      return std::unexpected(keyring.error() + "; restore " + paths.keyring +
                             " from another member");
    files.keyring = *keyring;
  }
  auto tags = read_tags(paths.tags, node::decode_runtime_tags);
  if (!tags) return unusable(tags.error());
  files.tags = std::move(*tags);
  if (is_missing_file(paths.kv)) return files;
  const auto content = read_text_file(paths.kv);
  if (!content) return std::unexpected("kv_file: " + content.error());
  if (content->empty()) return files;
  auto map = kv::MapFile::read(*content);
  if (!map) return unusable("kv_file: " + paths.kv + " is " + map.error());
  files.kv = std::move(*map);
  return files;
}

}  // namespace starling::io
