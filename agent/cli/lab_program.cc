#include "agent/cli/lab_program.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>

#include "io/errno_text.h"

namespace starling::agent::cli {
namespace {

// Returns the path of starling-lab if it is beside this program, or else its name for a PATH
// search.
std::string lab_program_path() {
  constexpr const char* name = "starling-lab";
  std::error_code error;
  const auto path = std::filesystem::read_symlink("/proc/self/exe", error).replace_filename(name);
  return !error && ::access(path.c_str(), X_OK) == 0 ? path.string() : name;
}

int exec_lab_program(std::string command, std::span<const std::string> arguments,
                     Console& console) {
  std::string program = lab_program_path();
  std::vector<char*> argv{program.data(), command.data()};
  for (const std::string& argument : arguments) argv.push_back(const_cast<char*>(argument.c_str()));
  argv.push_back(nullptr);
  ::execvp(argv[0], argv.data());
  const std::string reason = io::errno_text(errno);
  console.err << "Error: cannot run " << program << ": " << reason << ". The " << command
              << " command needs this program; install it beside starling or in PATH.\n";
  return 127;
}

// Returns the output of `starling-lab describe`, or an empty string if the program cannot be run.
std::string read_lab_description() {
  std::array<int, 2> pipe{};
  if (::pipe2(pipe.data(), O_CLOEXEC) != 0) return {};
  std::string program = lab_program_path();
  std::string command = "describe";
  const std::array<char*, 3> argv{program.data(), command.data(), nullptr};
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, pipe[1], STDOUT_FILENO);
  pid_t child = 0;
  const int error = ::posix_spawnp(&child, argv[0], &actions, nullptr, argv.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  ::close(pipe[1]);

  std::string output;
  std::array<char, 4096> buffer;
  for (ssize_t count = 0; (count = ::read(pipe[0], buffer.data(), buffer.size())) > 0;) {
    output.append(buffer.data(), static_cast<std::size_t>(count));
  }
  ::close(pipe[0]);
  if (error == 0) ::waitpid(child, nullptr, 0);
  return output;
}

}  // namespace

Command forwarded_command(CommandSummary summary) {
  const std::string name(summary.name);
  return {.name = summary.name,
          .synopsis = summary.synopsis,
          .help = help_text(
              name + " [options]",
              "  This command needs the program starling-lab. Use -help to list its options.\n",
              FlagSet()),
          .run = std::bind_front(exec_lab_program, name),
          .forwarded = true};
}

std::vector<Command> documented_commands() {
  static const auto description =
      nlohmann::ordered_json::parse(read_lab_description(), nullptr, false);
  std::vector<Command> commands = all_commands();
  for (Command& command : commands) {
    if (!command.forwarded) continue;
    if (auto help = described_help(description, command.name)) command.help = std::move(*help);
  }
  return commands;
}

nlohmann::ordered_json describe_commands(std::span<const Command> commands) {
  nlohmann::ordered_json description;
  for (const Command& command : commands) {
    auto flags = nlohmann::ordered_json::array();
    for (const FlagDescription& flag : command.help.flags) {
      flags.push_back({{"name", flag.text.name},
                       {"hint", flag.text.hint},
                       {"help", flag.text.help},
                       {"boolean", flag.boolean},
                       {"repeatable", flag.repeatable}});
    }
    description[std::string(command.name)] = {{"usage", command.help.usage},
                                              {"about", command.help.about},
                                              {"text", command.help.text},
                                              {"flags", flags}};
  }
  return description;
}

std::optional<Help> described_help(const nlohmann::ordered_json& description,
                                   std::string_view name) {
  try {
    const auto& command = description.at(std::string(name));
    Help help;
    command.at("usage").get_to(help.usage);
    command.at("about").get_to(help.about);
    command.at("text").get_to(help.text);
    for (const auto& flag : command.at("flags")) {
      help.flags.push_back({.text = {.name = flag.at("name").get_ref<const std::string&>(),
                                     .hint = flag.at("hint").get_ref<const std::string&>(),
                                     .help = flag.at("help").get_ref<const std::string&>()},
                            .boolean = flag.at("boolean").get<bool>(),
                            .repeatable = flag.at("repeatable").get<bool>()});
    }
    return help;
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  }
}

}  // namespace starling::agent::cli
