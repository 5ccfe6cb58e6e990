package bank;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.resilience.annotation.EnableResilientMethods;

/** Applies the migrations, and makes one deposit. */
@SpringBootApplication
@EnableResilientMethods
public class Application {
    public static void main(String[] args) {
        try (var context = SpringApplication.run(Application.class, args)) {
            System.out.println("ada has " + context.getBean(Teller.class).deposit("ada", 10));
        }
    }
}
